package main

// The verbs that measure watchers. Each gets the numbers that `verbs` names.

import (
	"context"
	"fmt"
	"log"
	"math"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"quorum/bench/loop"
)

const watchersPerConnection = 1000

// openWatches opens them at the leader.
func (b bench) openWatches(count int, prefix func(watcher int) string, seen func(key string)) {
	leader := b.findLeader()
	for first := 0; first < count; first += watchersPerConnection {
		node := b.connect(b.addresses[leader], b.topic, int32(leader+1))
		each(min(watchersPerConnection, count-first), 16, func(number int) {
			node.watch(b.ctx, prefix(first+number), func(key string, _ bool) { seen(key) })
		})
	}
}

func (b bench) distinctPrefixes() func(watcher int) string {
	common := b.newPrefix()
	return func(watcher int) string { return fmt.Sprint(common, watcher, "/") }
}

func (b bench) awaitEvents(events <-chan string, count int) {
	for arrived := range count {
		select {
		case <-events:
		case <-b.ctx.Done():
			log.Fatalf("only %d of %d events have arrived", arrived, count)
		}
	}
}

// watches sends each write to a random one of the watched prefixes.
func (b bench) watches(n []float64) any {
	watchers, prefix := int(n[0]), b.distinctPrefixes()
	return b.untilEvent(func(seen func(string)) { b.openWatches(watchers, prefix, seen) },
		func(number int) string { return fmt.Sprint(prefix(rand.IntN(watchers)), number) },
		func(key string) error { return b.leader.put(b.ctx, key) })
}

// broadcaster returns a call that writes one key, and waits until all its watchers have the event.
func (b bench) broadcaster(watchers int) func() error {
	key, events := b.newPrefix(), make(chan string, watchers)
	b.openWatches(watchers, func(int) string { return key }, func(key string) { events <- key })
	return func() error {
		check(b.leader.put(b.ctx, key))
		b.awaitEvents(events, watchers)
		return nil
	}
}

// fanOut broadcasts without a pause.
func (b bench) fanOut(n []float64) any {
	return closedLoop(1, n[1], b.broadcaster(int(n[0])))
}

// rareFanOut lets the nodes become idle between two writes.
func (b bench) rareFanOut(n []float64) any {
	return measure(loop.Load{Outstanding: 1, Pause: time.Second / 2, Length: seconds(4)},
		b.broadcaster(int(n[0])))
}

// broadcast is a fanOut that runs until it is killed. It prints "ready" when the writes begin.
func (b bench) broadcast(n []float64) any {
	write := b.broadcaster(int(n[0]))
	fmt.Println("ready")
	for {
		check(write())
	}
}

// importKeys writes 2 MB a second beside quiet watchers, until it is killed. The rate is fixed, so
// that a faster system has no heavier load. It prints "ready" when the writes begin.
func (b bench) importKeys(n []float64) any {
	b.openWatches(int(n[0]), b.distinctPrefixes(), func(string) {})
	fmt.Println("ready")
	ticks := time.Tick(time.Second * time.Duration(txnKeys*valueBytes) / 2_000_000)
	b.inBatches(math.MaxInt32, func(keys []string) error {
		<-ticks
		return b.leader.put(b.ctx, keys...)
	})
	return figures{}
}

// frozenWatch freezes a node, writes a key, and waits until each client's watch has reported it.
// A library chooses its node, so there are enough clients for some to choose the frozen one.
func (b bench) frozenWatch(n []float64) any {
	const clients = 18
	prefix, events := b.newPrefix(), make(chan string, clients)
	each(clients, clients, func(number int) {
		first := number % len(b.addresses)
		next := b.leader.clientWatch(b.ctx, slices.Concat(b.addresses[first:], b.addresses[:first]),
			prefix)
		go func() {
			check(next())
			events <- prefix
		}()
	})
	// The freezes must hit every phase of the heartbeats.
	time.Sleep(rand.N(time.Second))
	began := time.Now()
	check(syscall.Kill(int(n[0]), syscall.SIGSTOP))
	time.Sleep(signalTime)
	b.retry(func(ctx context.Context) error { return b.nodes[int(n[1])-1].put(ctx, prefix) })
	b.awaitEvents(events, clients)
	return figures{"ms": time.Since(began).Seconds() * 1000}
}
