module quorum/bench/far_load

go 1.26.0
