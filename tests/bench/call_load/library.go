package main

import (
	"cmp"
	"context"
	"log"
	"sync"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
)

// A library makes each call through KV, in a goroutine of its own.
type library struct {
	mutex *sync.Mutex
	kv    *quorum.KV
}

func (l library) start(c *call) {
	go func() {
		ctx, cancel := context.WithDeadline(context.Background(), c.deadline)
		defer cancel()
		var failure string
		if err := l.send(ctx, c.request); time.Now().After(c.deadline) {
			failure = late
		} else if err != nil {
			failure = cmp.Or(quorum.Reason(err), "another error")
		}
		l.mutex.Lock()
		defer l.mutex.Unlock()
		c.ended(failure)
	}()
}

func (l library) send(ctx context.Context, r *request) error {
	if r.answerBytesMin == 0 {
		_, err := l.kv.Put(ctx, r.key, r.value, nil)
		return err
	}
	_, found, err := l.kv.Get(ctx, r.key)
	if err == nil && !found {
		log.Fatalf("a Get has not found %s", r.key)
	}
	return err
}

// expire does nothing, because each call has a context with its deadline.
func (library) expire(time.Time) {}
