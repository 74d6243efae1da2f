package main

import (
	"context"
	"sync"
	"time"
)

// queue holds the keys that need a look, each once. It gives a key to one worker at a time.
type queue struct {
	mutex   sync.Mutex
	changed sync.Cond
	// The keys that are wanted and not busy, oldest first.
	ready        []string
	wanted, busy map[string]bool
	retries      map[string]retry
}

type retry struct {
	pause time.Duration
	timer *time.Timer
}

func newQueue() *queue {
	q := &queue{wanted: map[string]bool{}, busy: map[string]bool{}, retries: map[string]retry{}}
	q.changed.L = &q.mutex
	return q
}

// add never waits. A key that a worker has comes again after finish.
func (q *queue) add(key string) {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	if !q.wanted[key] && !q.busy[key] {
		q.ready = append(q.ready, key)
		q.changed.Signal()
	}
	q.wanted[key] = true
}

// take waits for a key. It returns false once the context has ended.
func (q *queue) take(ctx context.Context) (string, bool) {
	defer context.AfterFunc(ctx, func() {
		q.mutex.Lock()
		defer q.mutex.Unlock()
		q.changed.Broadcast()
	})()
	q.mutex.Lock()
	defer q.mutex.Unlock()
	for len(q.ready) == 0 && ctx.Err() == nil {
		q.changed.Wait()
	}
	if ctx.Err() != nil {
		return "", false
	}
	key := q.ready[0]
	q.ready = q.ready[1:]
	delete(q.wanted, key)
	q.busy[key] = true
	return key, true
}

// finish returns a key. One that has failed comes again after a pause, which doubles each time.
func (q *queue) finish(key string, failed bool) {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	if delete(q.busy, key); q.wanted[key] {
		q.ready = append(q.ready, key)
		q.changed.Signal()
	}
	last, failedBefore := q.retries[key]
	if delete(q.retries, key); failedBefore {
		last.timer.Stop()
	}
	if failed {
		pause := min(max(2*last.pause, 100*time.Millisecond), 5*time.Second)
		q.retries[key] = retry{pause, time.AfterFunc(pause, func() { q.add(key) })}
	}
}
