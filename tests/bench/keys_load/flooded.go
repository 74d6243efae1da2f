package main

import (
	"context"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// floodedRenewals renews a lease at a steady rate, while another program floods the same node. That
// node runs for a quarter of the time, as under a container's CPU limit.
func (b bench) floodedRenewals(n []float64) any {
	const period = 100 * time.Millisecond
	holder, pid, deadline := b.nodes[int(n[0])-1], int(n[1]), seconds(n[2])
	held := must(holder.acquire(b.ctx, "lock", timeMax))
	var isOver atomic.Bool
	var limit, running sync.WaitGroup
	limit.Go(func() {
		for !isOver.Load() {
			check(syscall.Kill(pid, syscall.SIGSTOP))
			time.Sleep(period * 3 / 4)
			check(syscall.Kill(pid, syscall.SIGCONT))
			time.Sleep(period / 4)
		}
	})
	var sent, timely, waited atomic.Int64
	begin := time.Now().Add(seconds(n[3]))
	// The step is no multiple of the period, so that the renewals meet each phase of the limit.
	for due := begin; due.Sub(begin) < seconds(n[4]); due = due.Add(period * 9 / 10) {
		time.Sleep(time.Until(due))
		sent.Add(1)
		running.Go(func() {
			ctx, cancel := context.WithDeadline(b.ctx, due.Add(deadline))
			defer cancel()
			if holder.renew(ctx, held) == nil {
				timely.Add(1)
			}
			waited.Add(time.Since(due).Milliseconds())
		})
	}
	running.Wait()
	isOver.Store(true)
	limit.Wait()
	return figures{"timely_percent": 100 * timely.Load() / sent.Load(),
		"mean_ms": waited.Load() / sent.Load()}
}
