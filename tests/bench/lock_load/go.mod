module quorum/bench/lock_load

go 1.27.0
