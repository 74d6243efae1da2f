package main

// The verbs of the run `goodput`. Each gets the numbers that `verbs` names. They use the topics
// TOPIC, TOPIC1, TOPIC2 and so on in turn, and count a call only if it succeeds by its deadline.
// Package loop does not fit, because it stops after 100 errors.

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc/status"

	quorum "github.com/quorum-log/quorum/client/go"
)

const (
	floodNumbers = "NODE TOPICS DEADLINE WARMUP SECONDS CONNECTIONS VALUE_BYTES"
	floodedKeys  = 100
	// A refused caller of a closed loop would otherwise spin.
	refusalRest = 100 * time.Millisecond
)

type floodedCall func(ctx context.Context, node quorumStore, key string) error

func floodPut(ctx context.Context, node quorumStore, key string) error { return node.put(ctx, key) }

func floodGet(ctx context.Context, node quorumStore, key string) error {
	return mustFind(ctx, node, key)
}

func floodAppend(ctx context.Context, node quorumStore, key string) error {
	return node.appendKeys(ctx, valueBytes, key)
}

type flood struct {
	bench
	call     floodedCall
	links    []quorumStore
	topics   []string
	keys     []string
	deadline time.Duration
	// The measured part.
	begin, end time.Time

	mutex    sync.Mutex
	timely   int
	failures map[string]int
}

// newFlood takes the floodNumbers. It returns when each connection is open, and each topic has its
// keys and has served the call.
func (b bench) newFlood(call floodedCall, n []float64) *flood {
	f := &flood{bench: b, call: call, topics: []string{b.topic}, keys: b.keys(0, floodedKeys),
		deadline: seconds(n[2]), failures: map[string]int{}}
	for number := 1; number < int(n[1]); number++ {
		f.topics = append(f.topics, fmt.Sprint(b.topic, number))
	}
	for range int(n[5]) {
		f.links = append(f.links, b.connect(b.addresses[int(n[0])-1], "", 0).(quorumStore))
	}
	count := max(len(f.topics), len(f.links))
	each(count, count, func(number int) {
		check(f.target(number).appendKeys(b.ctx, valueBytes, f.keys...))
		check(call(b.ctx, f.target(number), f.keys[0]))
	})
	valueBytes = int(n[6])
	f.begin = time.Now().Add(seconds(n[3]))
	f.end = f.begin.Add(seconds(n[4]))
	return f
}

func (f *flood) target(number int) quorumStore {
	node := f.links[number%len(f.links)]
	node.topic = f.topics[number%len(f.topics)]
	return node
}

func (f *flood) attempt(number int, due time.Time) error {
	ctx, cancel := context.WithDeadline(f.ctx, due.Add(f.deadline))
	defer cancel()
	if err := f.call(ctx, f.target(number), f.keys[number%len(f.keys)]); err != nil {
		return err
	}
	return ctx.Err()
}

// count notes an outcome if the time is in the measured part.
func (f *flood) count(at time.Time, err error) {
	if at.Before(f.begin) || !at.Before(f.end) {
		return
	}
	var reason string
	if err != nil {
		if reason = quorum.Reason(err); reason == "" {
			reason = status.Code(err).String()
		}
	}
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if err == nil {
		f.timely++
	} else {
		f.failures[reason]++
	}
}

// finish announces the measured part, and waits for the calls.
func (f *flood) finish(running *sync.WaitGroup) any {
	time.Sleep(time.Until(f.begin))
	fmt.Println("begin")
	time.Sleep(time.Until(f.end))
	fmt.Println("end")
	running.Wait()
	return figures{"timely_per_second": float64(f.timely) / f.end.Sub(f.begin).Seconds(),
		"failures": f.failures}
}

// sustain runs a closed loop, whose queues cannot grow. It counts each call when it ends.
func sustain(call floodedCall) func(bench, []float64) any {
	return func(b bench, n []float64) any {
		f, callers := b.newFlood(call, n[1:]), int(n[0])
		var next atomic.Int64
		var running sync.WaitGroup
		for caller := range callers {
			running.Go(func() {
				// Callers that start together would stay in step with the commits.
				time.Sleep(seconds(n[4] / 2 * float64(caller) / float64(callers)))
				for time.Now().Before(f.end) {
					err := f.attempt(int(next.Add(1)), time.Now())
					if f.count(time.Now(), err); err != nil {
						time.Sleep(refusalRest)
					}
				}
			})
		}
		return f.finish(&running)
	}
}

// offer runs an open loop. A call counts at the time at which it was due, and its deadline runs
// from then, so a late generator cannot flatter the nodes.
func offer(call floodedCall) func(bench, []float64) any {
	return func(b bench, n []float64) any {
		f, first := b.newFlood(call, n[1:]), time.Now()
		var running sync.WaitGroup
		running.Go(func() {
			// The calls after the measured part compete with its last ones.
			for number := 0; ; number++ {
				due := first.Add(seconds(float64(number) / n[0]))
				if due.After(f.end.Add(f.deadline)) {
					return
				}
				time.Sleep(time.Until(due))
				if due.Before(f.end) {
					running.Go(func() { f.count(due, f.attempt(number, due)) })
				} else {
					go f.attempt(number, due)
				}
			}
		})
		return f.finish(&running)
	}
}

// floodedRenewals renews a lease at a steady rate, while other connections keep Gets open at the
// same node. That node runs for a quarter of the time, as under a container's CPU limit.
func (b bench) floodedRenewals(n []float64) any {
	const connections, openGets, getDeadline = 14, 200, 30
	const period, deadline = 100 * time.Millisecond, 2500 * time.Millisecond
	holder := b.connect(b.addresses[int(n[0])-1], b.topic+"-locks", 0)
	held := must(holder.acquire(b.ctx, "lock", timeMax))
	gets := b.newFlood(floodGet, []float64{n[0], 1, getDeadline, n[2], n[3], connections, 1})
	renewals := &flood{begin: gets.begin, end: gets.end, failures: map[string]int{}}
	go func() {
		for time.Now().Before(gets.end.Add(deadline)) {
			check(syscall.Kill(int(n[1]), syscall.SIGSTOP))
			time.Sleep(period * 3 / 4)
			check(syscall.Kill(int(n[1]), syscall.SIGCONT))
			time.Sleep(period / 4)
		}
	}()
	for caller := range connections * openGets {
		go func() {
			time.Sleep(seconds(n[2] / 2 * float64(caller) / (connections * openGets)))
			for {
				err := gets.attempt(caller, time.Now())
				if gets.count(time.Now(), err); err != nil {
					time.Sleep(refusalRest)
				}
			}
		}()
	}
	var running sync.WaitGroup
	var waited atomic.Int64
	sent := 0
	// The step is no multiple of the period, so that the renewals meet each phase of the limit.
	for due := gets.begin; due.Before(gets.end); due = due.Add(period * 9 / 10) {
		time.Sleep(time.Until(due))
		sent++
		running.Go(func() {
			ctx, cancel := context.WithDeadline(b.ctx, due.Add(deadline))
			defer cancel()
			renewals.count(due, holder.renew(ctx, held))
			waited.Add(time.Since(due).Milliseconds())
		})
	}
	running.Wait()
	gets.mutex.Lock()
	defer gets.mutex.Unlock()
	return figures{"timely_percent": 100 * renewals.timely / sent, "failures": renewals.failures,
		"mean_ms": waited.Load() / int64(sent), "gets_per_second": float64(gets.timely) / n[3]}
}
