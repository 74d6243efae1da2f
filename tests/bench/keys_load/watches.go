package main

// The verbs that measure watchers. Each gets the numbers that `verbs` names.

import (
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"quorum/bench/loop"
)

// openWatches opens them at the leader, on a connection of their own.
func (b bench) openWatches(count int, prefix func(watcher int) string, seen func(key string)) {
	leader := b.findLeader()
	node := b.connect(b.addresses[leader], b.topic, int32(leader+1))
	each(count, 16, func(number int) { node.watch(b.ctx, prefix(number), seen) })
}

// watches is an open loop of writes, each to a random one of the watched prefixes. A call lasts
// until the watcher has the event. The write's own answer may come later.
func (b bench) watches(n []float64) any {
	watchers, common := int(n[0]), b.newPrefix()
	prefix := func(watcher int) string { return fmt.Sprint(common, watcher, "/") }
	var waiting sync.Map
	b.openWatches(watchers, prefix, func(key string) {
		if event, found := waiting.LoadAndDelete(key); found {
			close(event.(chan struct{}))
		}
	})
	var next atomic.Int64
	return measure(loop.Load{Outstanding: 10_000, Rate: openRate, Length: openLength}, func() error {
		key, event := fmt.Sprint(prefix(rand.IntN(watchers)), next.Add(1)), make(chan struct{})
		waiting.Store(key, event)
		go func() { check(b.leader.put(b.ctx, key)) }()
		select {
		case <-event:
			return nil
		case <-b.ctx.Done():
			return fmt.Errorf("no watcher has reported %s", key)
		}
	})
}

// broadcast writes one key, and waits until all its watchers have the event. It prints "ready", and
// then repeats that until it is killed.
func (b bench) broadcast(n []float64) any {
	watchers := int(n[0])
	key, events := b.newPrefix(), make(chan string, watchers)
	b.openWatches(watchers, func(int) string { return key }, func(key string) { events <- key })
	fmt.Println("ready")
	for {
		check(b.leader.put(b.ctx, key))
		for range watchers {
			<-events
		}
	}
}

// importKeys writes 2 MB a second, until it is killed. The rate is fixed, so that a faster system
// has no heavier load. It prints "ready" when the writes begin.
func (b bench) importKeys([]float64) any {
	fmt.Println("ready")
	ticks := time.Tick(time.Second * time.Duration(txnKeys*valueBytes) / 2_000_000)
	b.inBatches(math.MaxInt32, func(keys []string) error {
		<-ticks
		return b.leader.put(b.ctx, keys...)
	})
	return figures{}
}
