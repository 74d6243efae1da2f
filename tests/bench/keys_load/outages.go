package main

// The verbs of the run `outages`. Each gets the numbers that `verbs` names.

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
)

const (
	// Callers rest so long between two calls, so that they leave the CPU to the election.
	callerRest = 20 * time.Millisecond
	// Callers go on for so long after the next commit, so that a second pause shows too.
	aftermath = time.Second
	// A longer pause fails the run.
	pauseMax = 3 * callDeadline
)

// silenceLeader prints "silence", and the driver answers with a line when the leader is silent.
// It returns the time from that request to the next commit.
func (b bench) silenceLeader(survivor store) time.Duration {
	// The fault must hit every phase of the heartbeats.
	time.Sleep(time.Second + rand.N(time.Second/2))
	began := time.Now()
	fmt.Println("silence")
	must(bufio.NewReader(os.Stdin).ReadString('\n'))
	b.firstCommit(survivor)
	return time.Since(began)
}

func (b bench) withDeadline(call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(b.ctx, callDeadline)
	defer cancel()
	return call(ctx)
}

type caller struct {
	name string
	call func(context.Context) error
}

func errorOf[T any](_ T, err error) error { return err }

// libraryCallers share a new client, which gets this index of b.addresses as its first node.
func (b bench) libraryCallers(first int) []caller {
	nodes := slices.Concat(b.addresses[first:], b.addresses[:first])
	client, key := must(quorum.Connect(b.ctx, strings.Join(nodes, ","))), b.newPrefix()
	kv, producer := client.KV(b.topic), must(client.Producer(b.ctx, b.topic, nil))
	locks, shards := client.KV(b.topic+"-locks"), make(chan *quorum.Shard)
	go func() {
		check(client.LeadWith(b.ctx, b.topic, &quorum.LeadOptions{Group: fmt.Sprint("copy", first)},
			func(ctx context.Context, shard *quorum.Shard) error {
				for {
					select {
					case shards <- shard:
					case <-ctx.Done():
						return nil
					}
				}
			}))
	}()
	return []caller{
		{"go_put", func(ctx context.Context) error {
			return errorOf(kv.Put(ctx, key, nextValue(), nil))
		}},
		{"go_get", func(ctx context.Context) error {
			_, _, err := kv.Get(ctx, key)
			return err
		}},
		{"go_lock", func(ctx context.Context) error {
			return locks.Lock(ctx, key, nil, func(context.Context, *quorum.Lock) error { return nil })
		}},
		{"go_producer", func(ctx context.Context) error {
			return errorOf(producer.Put(ctx, key, nextValue()))
		}},
		{"go_lead", func(ctx context.Context) error {
			return errorOf((<-shards).Put(ctx, key, nextValue()))
		}},
	}
}

func (b bench) callers(survivor store) []caller {
	key := b.newPrefix()
	callers := []caller{
		{"stub_put", func(ctx context.Context) error { return survivor.put(ctx, key) }},
		{"stub_get", func(ctx context.Context) error { return errorOf(survivor.get(ctx, key)) }},
	}
	if node, isQuorum := survivor.(quorumStore); isQuorum {
		callers = append(callers, caller{"stub_append",
			func(ctx context.Context) error { return node.appendKeys(ctx, valueBytes, key) }})
		for first := range b.addresses {
			callers = append(callers, b.libraryCallers(first)...)
		}
	}
	return callers
}

// untilSuccess repeats a call, and returns the time of all attempts.
func (b bench) untilSuccess(one caller) time.Duration {
	for began := time.Now(); ; time.Sleep(callerRest) {
		if err := b.withDeadline(one.call); err == nil {
			return time.Since(began)
		} else if time.Since(began) > pauseMax {
			log.Fatalf("%s: %v", one.name, err)
		}
	}
}

// pauses returns the longest wait for a success, in milliseconds by the name of the caller.
func (b bench) pauses(n []float64) any {
	survivor := b.nodes[int(n[0])-1]
	callers := b.callers(survivor)
	each(len(callers), len(callers), func(number int) { b.untilSuccess(callers[number]) })
	longest := make([]time.Duration, len(callers))
	var over atomic.Bool
	var running sync.WaitGroup
	for number, one := range callers {
		running.Go(func() {
			for ; !over.Load(); time.Sleep(callerRest) {
				longest[number] = max(longest[number], b.untilSuccess(one))
			}
		})
	}
	result := map[string]int64{"commit": b.silenceLeader(survivor).Milliseconds()}
	time.Sleep(aftermath)
	over.Store(true)
	running.Wait()
	for number, one := range callers {
		result[one.name] = max(result[one.name], longest[number].Milliseconds())
	}
	return result
}

func (b bench) nextCommit(n []float64) any {
	return figures{"commit": b.silenceLeader(b.nodes[int(n[0])-1]).Milliseconds()}
}

// openPuts starts Puts of distinct keys at a fixed rate, and sends each once. Package loop does
// not fit, because it stops after 100 errors.
func (b bench) openPuts(n []float64) any {
	survivor, prefix := b.nodes[int(n[0])-1], b.newPrefix()
	check(survivor.put(b.ctx, prefix))
	var over atomic.Bool
	go func() {
		b.silenceLeader(survivor)
		time.Sleep(aftermath)
		over.Store(true)
	}()
	var acknowledged sync.Map
	var running sync.WaitGroup
	var keys []string
	for due := time.Now(); !over.Load(); due = due.Add(seconds(1 / n[1])) {
		time.Sleep(time.Until(due))
		key := fmt.Sprint(prefix, len(keys))
		keys = append(keys, key)
		running.Go(func() {
			if b.withDeadline(func(ctx context.Context) error { return survivor.put(ctx, key) }) == nil {
				acknowledged.Store(key, true)
			}
		})
	}
	running.Wait()
	stored := must(survivor.writes(b.ctx, prefix))
	var failed, doubled int
	for _, key := range keys {
		if _, found := acknowledged.Load(key); !found {
			failed++
		} else if stored[key] == 0 {
			log.Fatalf("the acknowledged write of %s is lost", key)
		}
		doubled += max(0, stored[key]-1)
	}
	return figures{"puts": len(keys), "failed": failed, "doubled": doubled, "wrong": failed + doubled}
}

// steadyWrites starts a write a tenth of a second after the last one has ended.
func (b bench) steadyWrites(n []float64) any {
	// The run may be longer than timeMax.
	b.ctx = context.WithoutCancel(b.ctx)
	keys := b.keys(0, int(n[0]))
	write := func(ctx context.Context) error { return b.leader.put(ctx, keys...) }
	var writes, failed int
	for end := time.Now().Add(seconds(n[1])); time.Now().Before(end); writes++ {
		if b.withDeadline(write) != nil {
			failed++
		}
		time.Sleep(time.Second / 10)
	}
	return figures{"writes": writes, "failed": failed}
}
