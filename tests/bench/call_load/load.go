package main

import (
	"fmt"
	"log"
	"slices"
	"sync"
	"time"
)

const (
	// A refused caller of a closed loop would otherwise spin.
	refusalRest    = 100 * time.Millisecond
	preparationMax = 30 * time.Second
	expiryStep     = 10 * time.Millisecond
)

// A carrier is a link, or the library.
type carrier interface {
	start(c *call)
	expire(now time.Time)
}

// A load counts each call when it ends, so it never waits for the calls that an overload has left.
type load struct {
	// It also guards the links, which hold it while they end a call.
	mutex    sync.Mutex
	links    []carrier
	requests []*request
	started  int

	isMeasured bool
	latencies  []time.Duration
	failures   map[string]int
	// The longest delay of a call inside this program's open loop.
	behind time.Duration
}

func (l *load) locked(work func()) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	work()
}

func (l *load) after(pause time.Duration, work func()) {
	time.AfterFunc(pause, func() { l.locked(work) })
}

func (l *load) expire() {
	for range time.Tick(expiryStep) {
		l.locked(func() {
			for _, link := range l.links {
				link.expire(time.Now())
			}
		})
	}
}

// prepare returns when each request has succeeded once.
func (l *load) prepare(requests []*request) {
	var open sync.WaitGroup
	open.Add(len(requests))
	limit := time.Now().Add(preparationMax)
	var attempt func(number int)
	attempt = func(number int) {
		ended := func(failure string) {
			if failure == "" {
				open.Done()
			} else if time.Now().Before(limit) {
				l.after(refusalRest, func() { attempt(number) })
			} else {
				log.Fatalf("%s has not succeeded in %v: %s", requests[number].path, preparationMax, failure)
			}
		}
		l.links[number%len(l.links)].start(&call{request: requests[number], ended: ended,
			deadline: time.Now().Add(preparationMax)})
	}
	l.locked(func() {
		for number := range requests {
			attempt(number)
		}
	})
	open.Wait()
}

// start makes the next call. Its time runs from `due`, so a late generator flatters no node.
func (l *load) start(link carrier, due time.Time, then func(failure string)) {
	l.started++
	link.start(&call{request: l.requests[l.started%len(l.requests)], deadline: due.Add(*deadline),
		ended: func(failure string) {
			if l.isMeasured && failure == "" {
				l.latencies = append(l.latencies, time.Since(due))
			} else if l.isMeasured {
				l.failures[failure]++
			}
			then(failure)
		}})
}

func (l *load) closedLoop() {
	for caller := range *callers {
		var next func()
		then := func(failure string) {
			if failure == "" {
				next()
			} else {
				l.after(refusalRest, next)
			}
		}
		next = func() { l.start(l.links[caller%len(l.links)], time.Now(), then) }
		// Callers that start together would stay in step with the commits.
		l.after(*warmup/2*time.Duration(caller)/time.Duration(*callers), next)
	}
}

func (l *load) openLoop() {
	first := time.Now()
	due := func() time.Time {
		return first.Add(time.Duration(float64(l.started) / *rate * float64(time.Second)))
	}
	for range time.Tick(time.Millisecond) {
		l.locked(func() {
			now := time.Now()
			l.behind = max(l.behind, now.Sub(due()))
			// A library can use up this program's core. A backlog here would then grow without end.
			for ; now.Sub(due()) > *deadline/4; l.started++ {
				if l.isMeasured {
					l.failures["not started"]++
				}
			}
			for !due().After(now) {
				l.start(l.links[l.started%len(l.links)], due(), func(string) {})
			}
		})
	}
}

// measure returns the figures. The load runs on until the program ends.
func (l *load) measure() map[string]any {
	if *rate > 0 {
		go l.openLoop()
	} else {
		l.closedLoop()
	}
	time.Sleep(*warmup)
	fmt.Println("begin")
	began := time.Now()
	l.locked(func() { l.isMeasured, l.failures = true, map[string]int{} })
	time.Sleep(*length)
	var behind time.Duration
	l.locked(func() { l.isMeasured, behind = false, l.behind })
	seconds, calls := time.Since(began).Seconds(), len(l.latencies)
	fmt.Println("end")
	slices.Sort(l.latencies)
	percentile := func(percent int) float64 {
		if calls == 0 {
			return 0
		}
		return l.latencies[(calls-1)*percent/100].Seconds() * 1000
	}
	return map[string]any{"timely_per_second": float64(calls) / seconds, "failures": l.failures,
		"seconds": seconds, "calls": calls, "records": calls, "p50_ms": percentile(50),
		"p99_ms": percentile(99), "behind_ms": behind.Milliseconds()}
}
