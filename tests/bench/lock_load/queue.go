package main

// The verbs about a lock's waiters.

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
)

const (
	// Waiters arrive so far apart that their order is not in doubt.
	arrivalGap = 50 * time.Millisecond
	// The last waiter needs a moment to queue.
	settling = 200 * time.Millisecond

	// Each of these clients waits for each of these locks.
	crowdClients, crowdLocks = 50, 100
	crowdArrival             = 4 * time.Second
	crowdTTL                 = 6 * time.Second
)

// order lets the first client hold the lock while the others queue. It asks the driver to go on
// before they arrive, and again before the release.
func order(clients []locker, _ []string) any {
	var released time.Time
	var first time.Duration
	var turns []int
	var mutex sync.Mutex
	var waiting sync.WaitGroup
	check(clients[0](func() {
		ask("held")
		for number, lock := range clients[1:] {
			waiting.Go(func() {
				check(lock(func() {
					mutex.Lock()
					defer mutex.Unlock()
					if turns = append(turns, number); len(turns) == 1 {
						first = time.Since(released)
					}
				}))
			})
			time.Sleep(arrivalGap)
		}
		time.Sleep(settling)
		ask("queued")
		mutex.Lock()
		defer mutex.Unlock()
		released = time.Now()
	}))
	waiting.Wait()
	overtaken := 0
	for place, waiter := range turns {
		if slices.Max(turns[:place+1]) > waiter {
			overtaken++
		}
	}
	return map[string]any{"overtaken": overtaken, "waiters": len(turns),
		"first_ms": first.Seconds() * 1000}
}

// crowd counts the locks that their holder loses while thousands wait. It takes the folder of a
// secured cluster (tests/bench/driver/secure.py), because only that has quotas.
func crowd(folder, topic string, addresses []string) any {
	connect := func(number int) *quorum.KV {
		return must(quorum.Connect(ctx, addresses[number%len(addresses)], quorum.WithDirect(),
			quorum.WithTLSDir(folder+"/pki/ca"), quorum.WithTokenFile(folder+"/token"))).KV(topic)
	}
	key := func(number int) string { return fmt.Sprint(os.Getpid(), "/", number) }
	var lost, failed atomic.Int64
	var held sync.WaitGroup
	holder := connect(0)
	for number := range crowdLocks {
		held.Add(1)
		go func() {
			began := false
			err := holder.Lock(ctx, key(number), &quorum.LockOptions{TTL: crowdTTL},
				func(ctx context.Context, _ *quorum.Lock) error {
					began = true
					held.Done()
					<-ctx.Done()
					lost.Add(1)
					return nil
				})
			if !began {
				check(err)
			}
		}()
	}
	held.Wait()
	for client := range crowdClients {
		kv := connect(client)
		for number := range crowdLocks {
			go func() {
				idle := func(context.Context, *quorum.Lock) error { return nil }
				if kv.Lock(ctx, key(number), nil, idle) != nil {
					failed.Add(1)
				}
			}()
		}
		time.Sleep(crowdArrival / crowdClients)
	}
	time.Sleep(crowdTTL + time.Second)
	return map[string]any{"locks": crowdLocks, "waiters": crowdClients * crowdLocks,
		"lost": lost.Load(), "failed": failed.Load()}
}
