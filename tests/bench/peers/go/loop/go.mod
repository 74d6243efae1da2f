module quorum/bench/loop

go 1.27.0
