package quorum

// Decides when a waiter tries to acquire a lock. The waiters queue at the key's leader
// (proto/quorum/v1/turn.proto). The queue only advises, so no rule here affects exclusion.
//
// Without a queue, the last holder would win each race. So a client uses a lock for a round, and
// then rests until the key stays absent, which shows that the others have had their rounds too.
// The library of 0.7.0 waits for the same gap (docs/internals/clients.md, "Taking turns").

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

	// How long a client does without the queue, after a node was too old or too busy for it.
	noQueueTime = time.Minute
	// Without the queue, all waiters see a deletion at the same moment.
	lockJitterMax = 10 * time.Millisecond
	// A round is cut short once the client has met another holder.
	lockRoundTime, racedRoundTime = 3 * time.Second, 400 * time.Millisecond
	// The library of 0.7.0 notices a gap of 120 ms, and leaves one of 150 ms.
	lockGapTime = 135 * time.Millisecond
	// The last holder waits longer, so that a distant client comes first.
	ownGapTime = 250 * time.Millisecond
	// Other clients may leave no gap, so a rest also ends when it has reached both limits.
	restTimeMax, restHoldersMax = 10 * time.Second, 16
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

// lockLine is shared by a client's calls for one lock. Only the first waiter asks the cluster,
// because each wait takes a stream, and proxies limit these.
type lockLine struct {
	// Has a value while a waiter asks the cluster. The others block on it, in their order.
	front chan struct{}
	calls int
	// Only the first waiter uses it.
	roundEnd time.Time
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
	// Whether the last attempt had a place in the queue, and whether the call has met a holder
	// without the queue.
	queued, raced bool
}

func (kv *KV) newTurn(key string) *lockTurn {
	lines, name := &kv.client.lockLines, lockName{kv.topic, key, -1}
	if kv.options.Partition != nil {
		name.partition = int64(*kv.options.Partition)
	}
	lines.Lock()
	defer lines.Unlock()
	if lines.byName[name] == nil {
		lines.byName[name] = &lockLine{
			front: make(chan struct{}, 1), roundEnd: time.Now().Add(lockRoundTime)}
	}
	lines.byName[name].calls++
	return &lockTurn{kv: kv, name: name, lines: lines, line: lines.byName[name], began: time.Now()}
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
	if t.reachFront(t.queueing) && time.Now().After(t.line.roundEnd) {
		// A client that wins each race meets no conflict, so it must ask whether there is a queue.
		if t.awaitCall(); !t.lines.hasQueue() {
			t.rest()
		}
		t.line.roundEnd = time.Now().Add(lockRoundTime)
	}
	return func() {
		stopTimer()
		if hurry(); !t.isFront {
			return
		}
		if t.raced && time.Until(t.line.roundEnd) > racedRoundTime {
			t.line.roundEnd = time.Now().Add(racedRoundTime)
		}
		<-t.line.front
	}
}

// rest waits for a gap. The key counts as absent at first, so that a slow watch cannot delay a free
// lock. The next attempt reports any error.
func (t *lockTurn) rest() {
	resting, wake := context.WithCancel(t.queueing)
	defer wake()
	gap := time.AfterFunc(ownGapTime, wake)
	defer gap.Stop()
	began, holders := time.Now(), map[string]bool{}
	for changes, err := range t.kv.WatchKey(resting, t.name.key) {
		if err != nil || len(holders) >= restHoldersMax && time.Since(began) >= restTimeMax {
			return
		}
		// The nodes may have a queue by now.
		if t.awaitCall(); t.lines.hasQueue() {
			return
		}
		if entry, taken := changes.Rows[t.name.key]; taken {
			gap.Stop()
			t.raced, holders[string(entry.Value)] = true, true
		} else if t.raced {
			gap.Reset(lockGapTime)
		}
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
	if t.called, t.raced = false, t.raced || !t.lines.hasQueue(); t.queued {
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

// end follows the release, or the end of a call that has not held the lock. The line
// outlives a turn, so that the client's next call continues the round.
func (t *lockTurn) end(held bool) {
	leave := func() {
		t.lines.Lock()
		defer t.lines.Unlock()
		if t.line.calls--; t.line.calls == 0 {
			delete(t.lines.byName, t.name)
		}
	}
	switch {
	case !held:
		leave()
	case t.raced:
		time.AfterFunc(lockRoundTime, leave)
	default:
		time.AfterFunc(ownGapTime, leave)
	}
}
