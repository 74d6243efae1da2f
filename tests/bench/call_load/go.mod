module quorum/bench/call_load

go 1.27.0
