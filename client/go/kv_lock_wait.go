package quorum

// The wait for a lock. The node keeps the order of the waiters of all clients.

import (
	"context"
	"crypto/rand"
	"math"
	"sync"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/protobuf/types/known/durationpb"
)

const (
	// A node holds one call for so long.
	lockWaitMax = 2 * time.Second
	// A call with less time left ignores all queues, so that it still gets a free lock.
	hurryTime = 500 * time.Millisecond
	// A call that gives up waits so long for its cleanup, because the program may end next.
	cleanupWait = 500 * time.Millisecond
)

type lockName struct {
	topic, key string
	// It is -1 if the key decides.
	partition int64
}

// lockLines has the lines of a client. Its mutex guards their fields too.
type lockLines struct {
	sync.Mutex
	byName map[lockName]*lockLine
}

// lockLine is shared by a client's waiters for one lock. Only the first waiter asks the cluster,
// because each wait takes a stream, and proxies limit these.
type lockLine struct {
	// Has a value while a waiter asks the cluster. The others block on it, in their order.
	front   chan struct{}
	waiters int
}

// joinLine waits for the front of the line, but only until the context ends or the call must hurry.
func (kv *KV) joinLine(ctx context.Context, key string, timeLeft time.Duration) (leave func()) {
	lines, name := &kv.client.lockLines, lockName{kv.topic, key, -1}
	if kv.options.Partition != nil {
		name.partition = int64(*kv.options.Partition)
	}
	lines.Lock()
	if lines.byName[name] == nil {
		lines.byName[name] = &lockLine{front: make(chan struct{}, 1)}
	}
	line, isFront := lines.byName[name], false
	line.waiters++
	lines.Unlock()
	select {
	case line.front <- struct{}{}:
		isFront = true
	case <-time.After(timeLeft - hurryTime):
	case <-ctx.Done():
	}
	return func() {
		if isFront {
			<-line.front
		}
		lines.Lock()
		defer lines.Unlock()
		if line.waiters--; line.waiters == 0 {
			delete(lines.byName, name)
		}
	}
}

// lockWait is the time in which one call of Lock waits for other holders.
type lockWait struct {
	began time.Time
	// Nil without a limit.
	limit *durationpb.Duration
	// Whether the options set the limit, and not the caller's deadline.
	byOptions bool
}

func (o LockOptions) beginWait(ctx context.Context) lockWait {
	now := time.Now()
	switch deadline, limited := ctx.Deadline(); {
	case o.NoWait:
		return lockWait{now, durationpb.New(0), true}
	case o.WaitMax > 0 && (!limited || o.WaitMax < deadline.Sub(now)):
		return lockWait{now, durationpb.New(o.WaitMax), true}
	case limited:
		return lockWait{now, durationpb.New(max(deadline.Sub(now), 0)), false}
	}
	return lockWait{began: now}
}

func (w lockWait) left() time.Duration {
	if w.limit == nil {
		return math.MaxInt64
	}
	return max(w.limit.AsDuration()-time.Since(w.began), 0)
}

func (l *Lock) acquire(ctx context.Context) *Error {
	bind := l.kv.client.bind
	if l.options.NoWait {
		bind = l.kv.client.limit
	}
	ctx, release := bind(ctx)
	defer release()
	wait := l.options.beginWait(ctx)
	leaveLine := l.kv.joinLine(ctx, l.key, wait.left())
	failure, mayHold := l.claim(ctx, wait)
	if leaveLine(); failure != nil && mayHold {
		l.abandon(ctx)
	}
	return failure
}

// claim repeats the call until it has the lock. It also reports whether the key may have its value.
func (l *Lock) claim(ctx context.Context, w lockWait) (_ *Error, mayHold bool) {
	// The caller's deadline would shorten each wait, and would make the pool avoid a healthy node.
	calling, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	c := l.kv.client
	l.nonce = rand.Text()
	for failures := 0; ctx.Err() == nil; {
		sentAt, renews, wait := time.Now(), l.value != nil, min(w.left(), lockWaitMax)
		if renews {
			wait = 0
		}
		request := &pb.LockRequest{Wait: w.limit, Waited: durationpb.New(sentAt.Sub(w.began))}
		answer, failure := l.call(calling, request, wait, failures)
		if failure == nil {
			l.adopt(answer, sentAt)
			mayHold, failures = answer.Held != nil, 0
			// After a late answer, the function must wait for a renewal.
			if mayHold && (l.timeToRenewal() > 0 || renews && l.timeLeft() > 0) {
				return nil, true
			}
			continue
		}
		conflict := failure.Is(errConditionFailed)
		switch mayHold = mayHold || failure.outcome == ErrUnknown && !conflict; {
		case conflict && (w.byOptions || w.limit == nil):
			failure.cause = ErrConflict
			return failure, mayHold
		case conflict, ctx.Err() != nil:
			// The conflict only says that the caller's deadline has come.
			<-ctx.Done()
		case !c.retryable(failure) && !renewable(failure, false, l.ticket != ""),
			w.byOptions && !l.options.NoWait && w.left() == 0:
			return failure, mayHold
		case !c.backOff(ctx, failures, failure.during("await a lock of "+l.kv.topic)):
			return interrupted(ctx, failure), mayHold
		}
		failures++
	}
	return interrupted(ctx, nil), mayHold
}

// adopt takes an answer that comes before the function starts.
func (l *Lock) adopt(answer *pb.LockResponse, sentAt time.Time) {
	if held := answer.Held; held != nil {
		l.value, l.topicID = []byte(held.Value), answer.TopicId
		l.token = Token{held.GetLeaderEpoch(), held.GetOffset()}
		l.validUntil = sentAt.Add(held.ValidFor.AsDuration())
	} else if answer.Lost {
		l.nonce, l.ticket, l.value = rand.Text(), "", nil
	}
}

// abandon deletes a value that the key may have, which would block the others for a whole TTL.
func (l *Lock) abandon(ctx context.Context) {
	cleaning, done := context.WithCancel(context.Background())
	defer done()
	if l.kv.client.spawn(func() { l.release(ctx, l.options.TTL, false); done() }) {
		sleep(cleaning, cleanupWait)
	}
}
