package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
)

// tracker publishes how far a [Table] or a [Machine] has read, and lets callers wait for it.
type tracker struct {
	client *Client
	// "table" or "machine", for errors.
	kind string
	at   partitionName
	done <-chan struct{}
	// The context of done. It ends when err is set.
	running context.Context
	stopped context.CancelFunc
	// The table of a shard has only the second one, and every other reader only the first.
	end       context.CancelCauseFunc
	catchUpTo func(offset int64)
	barrier   barrier
	// Whether the application may read its state after a failure.
	staleOK bool

	// The reader's goroutine is the only one that writes these, so it reads them without the mutex.
	mutex sync.RWMutex
	// The position up to which the application has got the records.
	published Position
	// Closed and replaced when published moves.
	moved chan struct{}
	err   error
}

func newTracker(c *Client, kind string, at partitionName, start Position) tracker {
	running, stopped := context.WithCancel(context.Background())
	return tracker{client: c, kind: kind, at: at, published: start,
		done: running.Done(), running: running, stopped: stopped,
		moved: make(chan struct{}), barrier: barrier{turn: make(chan struct{}, 1)}}
}

// move wakes the waiting callers. The caller holds the mutex.
func (t *tracker) move(position Position) {
	t.published = position
	close(t.moved)
	t.moved = make(chan struct{})
}

func (t *tracker) finish(failure *Error) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.err = t.describe(failure)
	t.stopped()
}

func (t *tracker) describe(failure *Error) error {
	return failure.during(t.kind + " of " + t.at.String())
}

func (t *tracker) failure() error {
	t.mutex.RLock()
	defer t.mutex.RUnlock()
	return t.err
}

// checkRead takes the end of the reader, or nil. A close is no failure, because the program knows
// of it.
func (t *tracker) checkRead(end error) error {
	if t.staleOK || errors.Is(end, ErrClosed) {
		return nil
	}
	return end
}

func (t *tracker) sync(ctx context.Context) error {
	t.mutex.RLock()
	topicID, err := t.published.TopicID, t.err
	t.mutex.RUnlock()
	if err != nil {
		return err
	}
	querying, release := t.client.limit(ctx)
	defer release()
	end, failure := t.barrier.pass(querying, func(leader int32) (logEnd, *Error) {
		// A reader that has stopped must not keep its callers waiting for a leader.
		defer context.AfterFunc(t.running, release)()
		end, failure := t.client.endOf(querying, t.at, topicID, leader)
		if failure == nil && t.catchUpTo != nil && t.position().Offset < end.Offset {
			t.catchUpTo(end.Offset)
		}
		return end, failure
	})
	if failure != nil {
		return cmp.Or(t.failure(), t.describe(failure))
	}
	return t.await(ctx, end, nil)
}

func (t *tracker) position() Position {
	t.mutex.RLock()
	defer t.mutex.RUnlock()
	return t.published
}

// await needs the epoch too. After a recovery, the reader may be beyond the offset with lost
// records. It then reads on until it is told so. The wait also ends with abort, which may be nil.
func (t *tracker) await(ctx context.Context, goal Position, abort <-chan struct{}) error {
	var late *time.Ticker
	for {
		t.mutex.RLock()
		at, moved, err := t.published, t.moved, t.err
		t.mutex.RUnlock()
		switch {
		case err != nil:
			return err
		case at.TopicID != goal.TopicID && at.TopicID != 0 && goal.TopicID != 0:
			return t.describe(&Error{Code: codes.FailedPrecondition, Reason: "TOPIC_REPLACED",
				Message: "the topic was restored or recreated; open a new " + t.kind})
		case at.Offset >= goal.Offset && (at.LastEpoch == 0 || at.LastEpoch >= goal.LastEpoch):
			return nil
		}
		if late == nil {
			late = time.NewTicker(probeDelay)
			defer late.Stop()
		}
		select {
		case <-moved:
		case <-late.C:
			t.client.nodes.suspectBusy()
		case <-t.done:
		case <-abort:
			return ErrLost
		case <-ctx.Done():
			failure := interrupted(ctx, nil)
			failure.Message = fmt.Sprintf("it is at offset %d, and needs %d", at.Offset, goal.Offset)
			return t.describe(failure)
		}
	}
}

// barrier lets concurrent callers share one query for the end of the log. An answer serves only
// the callers that came before its query was sent, because an earlier query may miss an
// append that they know of. The callers take turns, and one that finds no such answer asks itself.
type barrier struct {
	// Has a value while a caller has its turn.
	turn chan struct{}
	// The number of queries so far.
	queries atomic.Uint64

	// Only the caller whose turn it is uses these.
	answered uint64
	end      logEnd
}

// pass gives ask the leader of the last answer.
func (b *barrier) pass(
	ctx context.Context, query func(leader int32) (logEnd, *Error),
) (Position, *Error) {
	before := b.queries.Load()
	select {
	case b.turn <- struct{}{}:
	case <-ctx.Done():
		return Position{}, interrupted(ctx, nil)
	}
	defer func() { <-b.turn }()
	if b.answered <= before {
		number := b.queries.Add(1)
		end, failure := query(b.end.leader)
		if failure != nil {
			return Position{}, failure
		}
		b.answered, b.end = number, end
	}
	return b.end.Position, nil
}
