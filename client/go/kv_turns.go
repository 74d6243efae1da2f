package quorum

// Decides when a waiter tries to acquire a lock. The waiters queue at the key's leader
// (proto/quorum/v1/turn.proto). The queue only advises, so no rule here affects exclusion.

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"
)

const (
	noTurn = pb.Turn_TURN_UNSPECIFIED

	turnWaitMin, turnWaitMax = 10 * time.Millisecond, 2 * time.Second
	// A call with less time left ignores the queue, so that it still gets a free lock.
	hurryTime = 500 * time.Millisecond

	// How long a client does without the queue, after a node or a proxy has refused it.
	noQueueTime = time.Minute
	// Without the queue, all waiters see a deletion at the same moment.
	lockJitterMax = 10 * time.Millisecond
)

type lockName struct {
	topic, key string
	// It is -1 if the key decides.
	partition int64
}

// lockLines has the lines of a client. Its mutex guards their fields too.
type lockLines struct {
	sync.Mutex
	byName       map[lockName]*lockLine
	noQueueUntil time.Time
}

func (l *lockLines) hasQueue() bool {
	l.Lock()
	defer l.Unlock()
	return !time.Now().Before(l.noQueueUntil)
}

// lockLine is shared by a client's waiters for one lock. Only the first waiter asks the cluster,
// because each wait takes a stream, and proxies limit these.
type lockLine struct {
	// Has a value while a waiter asks the cluster. The others block on it, in their order.
	front   chan struct{}
	waiters int
}

// lockTurn is the place of one call in its line.
type lockTurn struct {
	kv    *KV
	name  lockName
	lines *lockLines
	line  *lockLine
	began time.Time
	// Ends at hurryAt, which is zero if the call has no limit.
	queueing context.Context
	hurryAt  time.Time

	isFront, called bool
	// Whether the last attempt had a place in the queue.
	queued bool
}

func (kv *KV) joinLine(key string) *lockTurn {
	lines, name := &kv.client.lockLines, lockName{kv.topic, key, -1}
	if kv.options.Partition != nil {
		name.partition = int64(*kv.options.Partition)
	}
	lines.Lock()
	defer lines.Unlock()
	if lines.byName[name] == nil {
		lines.byName[name] = &lockLine{front: make(chan struct{}, 1)}
	}
	lines.byName[name].waiters++
	return &lockTurn{kv: kv, name: name, lines: lines, line: lines.byName[name], began: time.Now()}
}

// leaveLine lets the client's next waiter ask the cluster.
func (t *lockTurn) leaveLine() {
	if t.isFront {
		<-t.line.front
	}
	t.lines.Lock()
	defer t.lines.Unlock()
	if t.line.waiters--; t.line.waiters == 0 {
		delete(t.lines.byName, t.name)
	}
}

// beginWait precedes the first attempt. The caller must call the result when it stops waiting.
func (t *lockTurn) beginWait(waiting context.Context) (endWait func()) {
	// A deadline would make the pool avoid a node that merely holds the wait, as it should.
	var hurry context.CancelFunc
	t.queueing, hurry = context.WithCancel(waiting)
	stopTimer := func() bool { return false }
	if limit, limited := waiting.Deadline(); limited {
		t.hurryAt = limit.Add(-hurryTime)
		if stopTimer = time.AfterFunc(time.Until(t.hurryAt), hurry).Stop; time.Until(t.hurryAt) <= 0 {
			hurry()
		}
	}
	t.reachFront(t.queueing)
	return func() {
		stopTimer()
		hurry()
	}
}

func (t *lockTurn) reachFront(ctx context.Context) bool {
	if !t.isFront && ctx.Err() == nil {
		select {
		case t.line.front <- struct{}{}:
			t.isFront = true
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// next returns the field `turn` of the next attempt to acquire.
func (t *lockTurn) next() pb.Turn {
	hasQueue := t.lines.hasQueue()
	switch t.queued = hasQueue && t.queueing.Err() == nil; {
	case !hasQueue:
		return noTurn
	case t.called || !t.queued:
		return pb.Turn_TURN_TAKE
	}
	return pb.Turn_TURN_YIELD
}

// awaitChance follows a conflict.
func (t *lockTurn) awaitChance(waiting context.Context) *Error {
	if t.called = false; t.queued {
		t.awaitCall()
	} else if t.reachFront(waiting) {
		return t.awaitAbsence(waiting)
	}
	if waiting.Err() != nil {
		return interrupted(waiting, nil)
	}
	return nil
}

// awaitCall also returns when the call must hurry, or must do without the queue.
func (t *lockTurn) awaitCall() {
	c := t.kv.client
	var w routeOptions
	for failures := 0; !t.called && t.lines.hasQueue(); {
		switch failure := t.ask(&w); {
		case t.queueing.Err() != nil:
			return
		case failure == nil:
			failures, w = 0, routeOptions{}
		case failure.Reason != "THROTTLED" && c.retryable(failure) || renewable(failure, false, true):
			c.backOff(t.queueing, failures, failure.during("await a lock of "+t.kv.topic))
			failures++
		default:
			// A proxy may also deny the call. The next acquire reports an error that concerns the lock.
			t.lines.Lock()
			t.lines.noQueueUntil = time.Now().Add(noQueueTime)
			t.lines.Unlock()
		}
	}
}

// ask makes one AwaitTurn. If that fails, it changes the options to avoid its node.
func (t *lockTurn) ask(w *routeOptions) *Error {
	c, timeout := t.kv.client, turnWaitMax
	if !t.hurryAt.IsZero() {
		timeout = max(min(timeout, time.Until(t.hurryAt)), turnWaitMin)
	}
	r := c.nodes.route(t.queueing, *w)
	defer r.close()
	r.require(timeout, timeout+answerGrace)
	// A retry by gRPC would repeat the old value of Waited, and so lose the place in the queue.
	answer, err := c.turns.AwaitTurn(r.ctx, &pb.AwaitTurnRequest{
		ClusterId: c.clusterID, Topic: t.kv.topic, Partition: t.kv.options.Partition,
		KeyKind: &pb.AwaitTurnRequest_BinaryKey{BinaryKey: []byte(t.name.key)},
		Waited:  durationpb.New(time.Since(t.began)), Timeout: durationpb.New(timeout),
	}, grpc.WaitForReady(true), grpc.MaxRetryRPCBufferSize(0))
	if t.called = answer.GetCalled(); err == nil {
		return nil
	}
	failure := errorOf(r.statusOf(err))
	w.avoid, _ = r.taken()
	w.pace.note(r, failure)
	return failure
}

// awaitAbsence returns even if the key is taken again during the pause, because a refused attempt
// renews the place that callers without a `turn` share.
func (t *lockTurn) awaitAbsence(ctx context.Context) *Error {
	for changes, err := range t.kv.WatchKey(ctx, t.name.key) {
		if failure, failed := errors.AsType[*Error](err); failed {
			return failure
		}
		if _, taken := changes.Rows[t.name.key]; !taken {
			break
		}
	}
	sleep(ctx, rand.N(lockJitterMax))
	return nil
}
