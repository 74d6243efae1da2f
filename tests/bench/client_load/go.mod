module quorum/bench/client_load

go 1.27.0
