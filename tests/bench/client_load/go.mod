module quorum/bench/client_load

go 1.26.0
