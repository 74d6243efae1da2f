module quorum/bench/loop

go 1.26.0
