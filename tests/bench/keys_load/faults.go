package main

// The verbs that write while a node fails. Each gets the numbers that `verbs` names.
//
// Each caller is the only writer of its key. So its condition is always true, and the number of the
// key's stored writes shows whether one was doubled.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	faultCallers = 16
	callDeadline = 10 * time.Second
	// A process may run for a moment after its signal.
	signalTime = 5 * time.Millisecond
)

// A tally counts the outcomes of one caller.
type tally struct{ acknowledged, refused, failed, stored int }

// A writer returns the new version of its key, if it needs that for the next write.
type writer func(ctx context.Context, key, version string) (string, error)

// firstCommit starts a Put every 5 ms, and returns when the first has succeeded.
func (b bench) firstCommit(node store) {
	ctx, cancel := context.WithCancel(b.ctx)
	defer cancel()
	for key := b.newPrefix(); ; {
		select {
		case <-ctx.Done():
			check(b.ctx.Err())
			return
		case <-time.After(signalTime):
			go func() {
				if node.put(ctx, key) == nil {
					cancel()
				}
			}()
		}
	}
}

// throughFault signals a process while the callers write. A caller stops at its first error, or
// when the survivor has committed again. The second result is the time until that commit.
func (b bench) throughFault(pid int, signal syscall.Signal, survivor store,
	writers []writer) ([]tally, time.Duration) {
	prefix, tallies := b.newPrefix(), make([]tally, len(writers))
	key := func(caller int) string { return fmt.Sprint(prefix, caller) }
	versions := make([]string, len(writers))
	each(len(writers), len(writers), func(caller int) {
		check(survivor.put(b.ctx, key(caller)))
		versions[caller] = must(survivor.get(b.ctx, key(caller)))
	})
	var over atomic.Bool
	gap := make(chan time.Duration, 1)
	time.AfterFunc(warmup/2, func() {
		began := time.Now()
		check(syscall.Kill(pid, signal))
		b.firstCommit(survivor)
		gap <- time.Since(began)
		over.Store(true)
	})
	each(len(writers), len(writers), func(caller int) {
		for err := error(nil); err == nil && !over.Load(); {
			ctx, cancel := context.WithTimeout(b.ctx, callDeadline)
			versions[caller], err = writers[caller](ctx, key(caller), versions[caller])
			cancel()
			switch {
			case err == nil:
				tallies[caller].acknowledged++
			case errors.Is(err, errCondition):
				tallies[caller].refused++
			default:
				tallies[caller].failed++
			}
		}
	})
	pause := <-gap
	stored := must(survivor.writes(b.ctx, prefix))
	for caller := range tallies {
		one := &tallies[caller]
		if one.stored = stored[key(caller)] - 1; one.stored < one.acknowledged {
			log.Fatalf("%s has only %d of %d acknowledged writes", key(caller), one.stored,
				one.acknowledged)
		}
	}
	return tallies, pause
}

// survive sends each Put once, to a node that stays. Half of the callers have a condition.
func (b bench) survive(n []float64) any {
	survivor := b.nodes[int(n[2])-1]
	var writers []writer
	for range faultCallers / 2 {
		writers = append(writers, survivor.putIf,
			func(ctx context.Context, key, _ string) (string, error) {
				return "", survivor.put(ctx, key)
			})
	}
	tallies, gap := b.throughFault(int(n[0]), syscall.Signal(n[1]), survivor, writers)
	var failed, refused, doubled int
	for _, one := range tallies {
		failed += one.failed
		refused += one.refused
		doubled += max(0, one.stored-one.acknowledged-one.failed-one.refused)
	}
	return figures{"failed": failed, "refused": refused, "doubled": doubled,
		"wrong": failed + refused + doubled, "ms": gap.Seconds() * 1000}
}

// balance returns the address of a TCP proxy, which prefers the earlier targets.
func balance(targets ...string) string {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	carry := func(from, to net.Conn) {
		defer to.Close()
		_, _ = io.Copy(to, from)
	}
	go func() {
		for {
			near := must(listener.Accept())
			for _, target := range targets {
				if far, err := net.Dial("tcp", target); err == nil {
					go carry(near, far)
					go carry(far, near)
					break
				}
			}
		}
	}()
	return listener.Addr().String()
}

// counter kills the node behind the callers' one address. They repeat a conditional write until it
// has an outcome. The error is the number of stored increments that no caller has counted.
func (b bench) counter(n []float64) any {
	victim := int(n[1]) - 1
	survivor := (victim + 1) % len(b.nodes)
	front := b.connect(balance(b.addresses[victim], b.addresses[survivor]), b.topic, 0)
	var writers []writer
	for range faultCallers {
		writers = append(writers, front.committer(b.ctx))
	}
	tallies, _ := b.throughFault(int(n[0]), syscall.SIGKILL, b.nodes[survivor], writers)
	var uncounted, failed int
	for _, one := range tallies {
		uncounted += one.stored - one.acknowledged
		failed += one.failed
	}
	return figures{"uncounted": uncounted, "failed": failed}
}

// untilOutcome repeats an attempt until it is stored or its condition is false.
func untilOutcome(ctx context.Context, attempt func(retry bool) (string, error)) (string, error) {
	for retry := false; ; retry = true {
		version, err := attempt(retry)
		if err == nil || errors.Is(err, errCondition) || ctx.Err() != nil {
			return version, err
		}
		time.Sleep(20 * time.Millisecond)
	}
}
