package main

// The verbs of the run `leases`. Each gets the numbers that `verbs` names.

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync/atomic"
	"syscall"
	"time"

	"quorum/bench/loop"
)

// The TTL of the leases that must not expire while they are measured.
const longTTL = time.Minute

func (b bench) locks(n []float64) any {
	return closedLoop(1, n[0], b.leader.locker(b.ctx, b.newPrefix()))
}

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

func (b bench) watchDeletions(prefix string, seen func(key string)) {
	b.leader.watch(b.ctx, prefix, func(key string, deleted bool) {
		if deleted {
			seen(key)
		}
	})
}

// expiries measures the delay of the watcher's event. A deadline is one TTL after the call was due.
func (b bench) expiries(n []float64) any {
	prefix := b.newPrefix()
	result := b.untilEvent(func(seen func(string)) { b.watchDeletions(prefix, seen) },
		func(number int) string { return fmt.Sprint(prefix, number) },
		func(key string) error {
			_, err := b.leader.acquire(b.ctx, key, seconds(n[0]))
			return err
		})
	return figures{"calls": result.Calls, "p50_ms": result.P50 - n[0]*1000,
		"p99_ms": result.P99 - n[0]*1000}
}

// massExpiry gives all keys one deadline, and measures the time from it to the last event.
func (b bench) massExpiry(n []float64) any {
	// etcd would raise a shorter TTL to this.
	const ttlMin = 2 * time.Second
	count, prefix := int(n[0]), b.newPrefix()
	events := make(chan string, count)
	b.watchDeletions(prefix, func(key string) { events <- key })
	deadline := time.Now().Add(seconds(n[1]))
	each(count, 200, func(number int) {
		ttl := time.Until(deadline)
		if ttl < ttlMin {
			log.Fatalf("only %d of %d keys were written %v before their deadline", number, count, ttlMin)
		}
		must(b.leader.acquire(b.ctx, fmt.Sprint(prefix, number), ttl))
	})
	b.awaitEvents(events, count)
	return figures{"ms": time.Since(deadline).Seconds() * 1000}
}

// hold follows the rules of docs/keys.md, "A lock", and reports whether the lease has lasted until
// `end`. Its first calls go to the node with the given index.
func (b bench) hold(key string, ttl time.Duration, node int, end time.Time) bool {
	renewed := time.Now()
	held := must(b.nodes[node].acquire(b.ctx, key, ttl))
	for renewed.Before(end) {
		time.Sleep(time.Until(renewed.Add(ttl / 3)))
		sent := time.Now()
		ctx, cancel := context.WithTimeout(b.ctx, ttl/6)
		err := b.nodes[node].renew(ctx, held)
		cancel()
		switch {
		case errors.Is(err, errCondition) || time.Since(renewed) > ttl*9/10:
			return false
		case err == nil:
			renewed = sent
		default:
			node = (node + 1) % len(b.nodes)
			time.Sleep(100 * time.Millisecond)
		}
	}
	return true
}

// holders start at the leader, spread over one period of renewals. The leader gets the signal
// after that, and each holder must keep its lease for one more TTL.
func (b bench) holders(n []float64) any {
	count, ttl, prefix, leader := int(n[0]), seconds(n[1]), b.newPrefix(), b.findLeader()
	fault := time.Now().Add(ttl/3 + time.Second)
	time.AfterFunc(time.Until(fault), func() { check(syscall.Kill(int(n[2]), syscall.Signal(n[3]))) })
	var lost atomic.Int64
	each(count, count, func(number int) {
		time.Sleep(ttl / 3 * time.Duration(number) / time.Duration(count))
		if !b.hold(fmt.Sprint(prefix, number), ttl, leader, fault.Add(ttl)) {
			lost.Add(1)
		}
	})
	return figures{"lost": lost.Load()}
}

// abandon writes one key a second, renews none, and transfers the leadership every third of the
// TTL. So each deadline comes shortly after an election, which is the worst case. A key that is
// still there at the fourth transfer has the life 0.
func (b bench) abandon(n []float64) any {
	ttl, prefix, began := seconds(n[1]), b.newPrefix(), time.Now()
	lives := make([]float64, int(n[0]))
	go func() {
		for turn := range time.Duration(3) {
			time.Sleep(time.Until(began.Add((turn + 1) * ttl / 3)))
			leader := b.findLeader()
			check(b.nodes[leader].transfer(b.ctx, b.nodes[(leader+1)%len(b.nodes)]))
		}
	}()
	each(len(lives), len(lives), func(number int) {
		time.Sleep(time.Duration(1+number%10) * time.Second)
		key, sent := fmt.Sprint(prefix, number), time.Now()
		must(b.leader.acquire(b.ctx, key, ttl))
		for ; time.Since(began) < ttl*4/3; time.Sleep(100 * time.Millisecond) {
			if version, err := b.leader.get(b.ctx, key); err == nil && version == "" {
				lives[number] = time.Since(sent).Seconds()
				return
			}
		}
		// A node that fails all reads must not look like a key that stays.
		check(mustFind(b.ctx, b.leader, key))
	})
	return figures{"lives": lives}
}
