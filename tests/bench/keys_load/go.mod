module quorum/bench/keys_load

go 1.27.0
