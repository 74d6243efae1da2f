package loop

import (
	"errors"
	"testing"
	"time"
)

// The loop has one call open at a time in these tests, so the clock needs no lock.
type handClock struct{ now time.Time }

func (c *handClock) Now() time.Time             { return c.now }
func (c *handClock) Sleep(length time.Duration) { c.now = c.now.Add(length) }

// A call is due every 10 ms. Ten belong to the warm-up, and a hundred count.
var paced = Load{1, 3, 100, 100 * time.Millisecond, time.Second}

func TestAStallCountsInEveryCallThatItDelays(t *testing.T) {
	clock, calls := &handClock{}, 0
	got := Run(clock, paced, func() error {
		if calls++; calls == 21 {
			clock.Sleep(700 * time.Millisecond)
		}
		return nil
	}, func(string) {})
	// Seventy calls are late by 700, 690, ... and 10 ms.
	want := Result{Seconds: 1, Calls: 100, Records: 300, P50: 200, P99: 690, Max: 700}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestFailedCallsDoNotCount(t *testing.T) {
	got := Run(&handClock{}, paced, func() error { return errors.New("refused") }, func(string) {})
	if got.Calls != 0 || got.Errors < errorsMax || got.Errors >= 110 || got.FirstError != "refused" {
		t.Errorf("got %+v", got)
	}
}
