package main

// The verbs of the run `leases`. Each gets the numbers that `verbs` names.

import (
	"time"

	"quorum/bench/loop"
)

// The TTL of the leases that must not expire while they are measured.
const longTTL = time.Minute

// renewers returns a function that renews one of so many leases, which no other caller renews.
func (b bench) renewers(count int) func() error {
	idle := make(chan func() error, count)
	each(count, count, func(int) {
		idle <- b.leader.renewer(b.ctx, must(b.leader.acquire(b.ctx, b.newPrefix(), longTTL)))
	})
	return func() error {
		renew := <-idle
		defer func() { idle <- renew }()
		return renew()
	}
}

func (b bench) renewals(n []float64) any {
	return closedLoop(int(n[0]), n[1], b.renewers(int(n[0])))
}

func (b bench) pacedRenewals([]float64) any {
	return measure(loop.Load{Outstanding: openRate, Rate: openRate, Length: openLength},
		b.renewers(openRate))
}
