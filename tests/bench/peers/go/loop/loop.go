// Package loop measures calls by the rules of tests/bench/closed_loop.h and
// tests/bench/open_loop.h.
package loop

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// A run ends after so many failed calls.
const errorsMax = 100

// Load describes one run.
type Load struct {
	// The calls that are open at the same time. In an open loop, this is their limit.
	Outstanding int
	// The records in a call.
	Records int
	// The calls a second of an open loop, or 0 for a closed loop.
	Rate           int
	Warmup, Length time.Duration
}

// Result has the fields that quorum_bench prints for a load.
type Result struct {
	Seconds    float64 `json:"seconds"`
	Calls      int     `json:"calls"`
	Records    int     `json:"records"`
	Errors     int     `json:"errors"`
	FirstError string  `json:"first_error"`
	Min        float64 `json:"min_ms"`
	P50        float64 `json:"p50_ms"`
	P99        float64 `json:"p99_ms"`
	Max        float64 `json:"max_ms"`
}

// Clock lets a test own the time.
type Clock interface {
	Now() time.Time
	Sleep(time.Duration)
}

// SystemClock is the clock of the operating system.
type SystemClock struct{}

// Now returns the present time.
func (SystemClock) Now() time.Time { return time.Now() }

// Sleep asks the kernel directly, because the timers of an idle Go program are up to a millisecond
// late. An open loop would count that as latency.
func (SystemClock) Sleep(length time.Duration) {
	left := syscall.NsecToTimespec(length.Nanoseconds())
	for syscall.Nanosleep(&left, &left) == syscall.EINTR {
	}
}

type run struct {
	Load
	clock    Clock
	call     func() error
	announce func(string)
	open     sync.WaitGroup
	over     atomic.Bool

	mutex     sync.Mutex
	latencies []time.Duration
	result    Result
}

// Run makes the calls of a load. It announces "begin" and "end" around the measured part.
func Run(clock Clock, load Load, call func() error, announce func(string)) Result {
	r := &run{Load: load, clock: clock, call: call, announce: announce}
	if load.Rate == 0 {
		r.result.Seconds = r.closedLoop().Seconds()
	} else {
		r.result.Seconds = r.openLoop().Seconds()
	}
	slices.Sort(r.latencies)
	r.result.Calls = len(r.latencies)
	r.result.Records = r.result.Calls * load.Records
	r.result.P50, r.result.P99, r.result.Max = r.percentile(0.5), r.percentile(0.99), r.percentile(1)
	r.result.Min = r.percentile(0)
	return r.result
}

func (r *run) closedLoop() time.Duration {
	var measured atomic.Bool
	for i := 0; i < r.Outstanding; i++ {
		r.spawn(func() {
			for !r.over.Load() {
				began := r.clock.Now()
				err := r.call()
				r.note(began, measured.Load(), err)
			}
		})
	}
	r.clock.Sleep(r.Warmup)
	r.announce("begin")
	began := r.clock.Now()
	measured.Store(true)
	r.clock.Sleep(r.Length)
	measured.Store(false)
	elapsed := r.clock.Now().Sub(began)
	r.over.Store(true)
	r.announce("end")
	r.open.Wait()
	return elapsed
}

func (r *run) openLoop() time.Duration {
	room := make(chan struct{}, r.Outstanding)
	makeCalls := func(firstDue time.Time, length time.Duration, measured bool) {
		for number := time.Duration(0); !r.over.Load(); number++ {
			offset := number * time.Second / time.Duration(r.Rate)
			if offset >= length {
				return
			}
			due := firstDue.Add(offset)
			room <- struct{}{}
			if left := due.Sub(r.clock.Now()); left > 0 {
				r.clock.Sleep(left)
			}
			r.spawn(func() {
				r.note(due, measured, r.call())
				<-room
			})
		}
	}
	began := r.clock.Now().Add(r.Warmup)
	makeCalls(began.Add(-r.Warmup), r.Warmup, false)
	r.announce("begin")
	makeCalls(began, r.Length, true)
	r.open.Wait()
	r.announce("end")
	if elapsed := r.clock.Now().Sub(began); elapsed > r.Length {
		return elapsed
	}
	return r.Length
}

func (r *run) spawn(work func()) {
	r.open.Add(1)
	go func() {
		defer r.open.Done()
		work()
	}()
}

func (r *run) note(since time.Time, measured bool, err error) {
	latency := r.clock.Now().Sub(since)
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if err == nil {
		if measured {
			r.latencies = append(r.latencies, latency)
		}
		return
	}
	if r.result.Errors == 0 {
		r.result.FirstError = err.Error()
	}
	if r.result.Errors++; r.result.Errors >= errorsMax {
		r.over.Store(true)
	}
}

func (r *run) percentile(share float64) float64 {
	if len(r.latencies) == 0 {
		return 0
	}
	rank := max(1, int(math.Ceil(share*float64(len(r.latencies)))))
	return float64(r.latencies[rank-1]) / float64(time.Millisecond)
}
