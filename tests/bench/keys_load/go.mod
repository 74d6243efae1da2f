module quorum/bench/keys_load

go 1.26.0
