module quorum/bench/call_load

go 1.26.0
