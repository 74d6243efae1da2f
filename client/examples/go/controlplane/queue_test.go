package main

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// expect takes all keys that come within an hour, and finishes none.
func expect(t *testing.T, q *queue, want ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	var got []string
	for key, ok := q.take(ctx); ok; key, ok = q.take(ctx) {
		got = append(got, key)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestABusyKeyComesAgainOnlyAfterItsWorkerHasFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue()
		q.add("slow")
		q.add("slow")
		expect(t, q, "slow")
		q.add("slow")
		q.add("other")
		q.add("slow")
		expect(t, q, "other")
		q.finish("other", false)
		q.finish("slow", false)
		expect(t, q, "slow")
	})
}

func TestThePauseOfAKeyDoublesUntilItSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue()
		q.add("bad")
		expect(t, q, "bad")
		for range 2 {
			for _, millis := range []int64{100, 200, 400, 800, 1600, 3200, 5000, 5000} {
				began := time.Now()
				q.finish("bad", true)
				q.take(t.Context())
				if got := time.Since(began).Milliseconds(); got != millis {
					t.Errorf("got a pause of %d ms, want %d", got, millis)
				}
			}
			// A repair need not wait for the pause, and ends the retries.
			q.finish("bad", true)
			q.add("bad")
			q.take(t.Context())
			q.finish("bad", false)
			expect(t, q)
		}
	})
}
