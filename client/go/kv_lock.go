package quorum

// A holder of a lock (docs/internals/clients.md, "Taking turns"): its lease, renewals and release.
// kv_lock_wait.go has the wait for the lock.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/types/known/durationpb"
)

const defaultLockTTL = 15 * time.Second

// LockOptions are the options of [KV.Lock].
type LockOptions struct {
	// TTL is the time by which the lock outlives a dead holder, from 1 s to 24 h. The default is 15 s.
	// A shorter one may not outlast a failover.
	TTL time.Duration
	// Holder ends the key's value, so that others can see who has the lock. The default is the host's
	// name and the process id. Characters outside of [A-Za-z0-9._-] become "_".
	Holder string
	// NoWait fails with [ErrConflict] if another holder has the lock.
	NoWait bool
	// WaitMax fails with [ErrConflict] if others hold the lock for so long. Unlike the deadline of
	// the context, it does not limit the function. With 0, there is no limit.
	WaitMax time.Duration
}

// Lock is a held lock, for one call of the function of [KV.Lock]. Any goroutine may use it.
type Lock struct {
	kv      *KV
	key     string
	options LockOptions
	// These four are constant once the lock is acquired.
	nonce   string
	value   []byte
	topicID *uint64
	token   Token
	// The ticket of the last answer, and the link of the last call if that has failed. Only one call
	// runs at a time.
	ticket string
	avoid  *link

	// Ends when the lock is lost or released.
	life context.Context
	end  context.CancelCauseFunc

	mutex sync.Mutex
	// The end of the lease.
	validUntil time.Time
}

// lostLock is [ErrLost] with the words for a lock.
type lostLock struct{ why error }

func (l lostLock) Error() string   { return "the lock is lost: " + l.why.Error() }
func (l lostLock) Unwrap() []error { return []error{ErrLost, l.why} }

var (
	errNotRenewed = errors.New("it was not renewed within its TTL")
	errKeyGone    = errors.New("its key has expired or was changed, or its topic is gone")
)

// Lock waits until it holds a key, calls work once, and deletes the key, also after a panic. The
// topic needs key.leases=true. Waiters get the lock in their order, and outlast any outage until
// their context ends. A call that does not wait, or has less than half a second left, takes a free
// lock out of turn. The lock is not reentrant: a second call for the key waits for the first. The
// options may be nil.
//
// The function's context ends with that of the caller, or with the cause [ErrLost]. The key is
// renewed until the function returns. Lock returns ErrLost if the lock was lost by then, and
// otherwise the function's error. A key that cannot be deleted expires, as after [Client.Close].
func (kv *KV) Lock(
	ctx context.Context, key string, options *LockOptions, work func(context.Context, *Lock) error,
) (err error) {
	l := &Lock{kv: kv, key: key, options: orZero(options)}
	l.options.TTL = cmp.Or(l.options.TTL, defaultLockTTL)
	if l.options.Holder == "" {
		host, _ := os.Hostname()
		l.options.Holder = fmt.Sprintf("%s.%d", host, os.Getpid())
	}
	action := "lock a key of " + kv.topic
	if failure := l.options.check(work != nil); failure != nil {
		return failure.with(ErrRefused).during(action)
	}
	if failure := l.acquire(ctx); failure != nil {
		return failure.with(ErrRefused).during(action)
	}
	l.life, l.end = context.WithCancelCause(context.WithoutCancel(ctx))
	working, stop := context.WithCancelCause(ctx)
	var keepers sync.WaitGroup
	keepers.Go(l.renew)
	keepers.Go(func() { l.awaitEnd(); stop(context.Cause(l.life)) })
	defer func() {
		held := l.Held()
		l.lose(errors.New("its function has returned"))
		keepers.Wait()
		if takenAway := l.release(ctx, max(l.timeLeft(), l.attemptTime(0)), held); !held {
			err = &Error{Code: codes.Aborted, action: action, cause: context.Cause(l.life)}
		} else if takenAway {
			err = &Error{Code: codes.Aborted, action: action, cause: lostLock{errKeyGone}}
		}
	}()
	return work(working, l)
}

// Token returns the fencing token, which rises with each holder of the key.
func (l *Lock) Token() Token { return l.token }

// Held reports whether the holder may still act. Unlike the context, it reads the clock, so it is
// right at once after a pause of the process. Once it is false, it stays false.
func (l *Lock) Held() bool { return l.extend(time.Time{}) }

// Txn is [KV.Txn] for keys in the lock's partition. It commits only while the lock is held, and is
// otherwise refused with [ErrLost].
func (l *Lock) Txn(ctx context.Context, txn Txn) ([]KeyEntry, error) {
	action, fence := "write keys of "+l.kv.topic, int64(len(txn.Conditions))
	if l.Held() {
		txn.Conditions = slices.Concat(txn.Conditions, l.ifHeld())
		entries, failure := l.write(ctx, txn)
		if failure == nil {
			return entries, nil
		}
		ownCondition := failure.Is(errConditionFailed) && failure.number("condition") != fence
		if ownCondition || failure.outcome != ErrRefused || !l.provesLoss(failure) {
			return nil, failure.during(action)
		}
		l.lose(reasonError(failure.Reason))
	}
	return nil, &Error{
		Code: codes.Aborted, action: action, outcome: ErrRefused, cause: context.Cause(l.life)}
}

func (l *Lock) write(ctx context.Context, txn Txn) ([]KeyEntry, *Error) {
	w, failure := l.kv.newWrite(txn, l.topicID)
	if failure != nil {
		return nil, failure
	}
	w.alone = true
	return l.kv.send(ctx, w, txn)
}

// renew outlasts every error, such as a token that has expired, because the key stays in place.
func (l *Lock) renew() {
	for failures := 0; sleep(l.life, l.timeToRenewal()) && l.Held(); {
		sentAt := time.Now()
		switch answer, failure := l.call(l.life, &pb.LockRequest{}, 0, failures); {
		case failure != nil:
			l.kv.client.backOff(l.life, failures, failure.during("renew a lock of "+l.kv.topic))
			failures++
		case answer.Held == nil:
			l.lose(errKeyGone)
		default:
			l.extend(sentAt.Add(answer.Held.ValidFor.AsDuration()))
			failures = 0
		}
	}
}

// awaitEnd makes no call, so that none can delay the end of the lease.
func (l *Lock) awaitEnd() {
	ctx, release := l.kv.client.bind(l.life)
	defer release()
	for l.Held() {
		sleep(ctx, l.timeLeft())
	}
}

// release deletes the key, and reports whether that was taken away during the lease.
func (l *Lock) release(ctx context.Context, limit time.Duration, held bool) (takenAway bool) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), min(limit, defaultTimeout))
	defer cancel()
	failures, inDoubt := 0, false
	w, failure := l.kv.newWrite(Txn{Conditions: l.ifHeld(), Deletes: []string{l.key}}, l.topicID)
	if held && failure == nil {
		// Only a stamp tells a key that was taken away from a Delete that a proxy has repeated.
		w.attemptTime, w.alone = l.attemptTime, true
		limited := l.kv.client.limitLazily(ctx)
		defer limited.release()
		if _, failure = w.commit(limited, l.options.TTL); failure == nil {
			return false
		}
		inDoubt, takenAway = failure.outcome == ErrUnknown, l.provesLoss(failure)
	}
	if !takenAway {
		takenAway, _ = retryLoop(ctx, l.kv.client, func(ctx context.Context) (bool, *Error, bool) {
			answer, failure := l.call(ctx, &pb.LockRequest{Release: true}, 0, failures)
			failures, inDoubt = failures+1, inDoubt || orZero(failure).outcome == ErrUnknown
			return answer.GetLost(), failure, failure != nil && l.kv.client.retryable(failure)
		})
	}
	return takenAway && !inDoubt && l.timeLeft() > 0
}

// extend takes the end of a renewed lease unless the lock is lost, and reports whether it is held.
func (l *Lock) extend(validUntil time.Time) bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	switch {
	case l.kv.client.life.Err() != nil:
		l.lose(ErrClosed)
	case !time.Now().Before(l.validUntil):
		l.lose(errNotRenewed)
	case validUntil.After(l.validUntil):
		l.validUntil = validUntil
	}
	return l.life.Err() == nil
}

func (l *Lock) lose(why error) { l.end(lostLock{why}) }

func (l *Lock) provesLoss(failure *Error) bool {
	return failure.Is(errConditionFailed) || failure.Is(ErrTopicReplaced) ||
		failure.Is(ErrNotFound) && !l.kv.client.retryable(failure)
}

func (l *Lock) timeLeft() time.Duration {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return time.Until(l.validUntil)
}

// timeToRenewal is 0 a third of the TTL after the last one, because a lease has 0.9 of the TTL.
func (l *Lock) timeToRenewal() time.Duration {
	return l.timeLeft() - (l.options.TTL/10*9 - l.options.TTL/3)
}

// attemptTime doubles after every second failure, because the cluster may merely be slow.
func (l *Lock) attemptTime(failures int) time.Duration {
	return min(min(l.options.TTL/6, keyAttemptTimeout)<<min(failures/2, 4), l.options.TTL/2)
}

func (l *Lock) ifHeld() []Condition { return []Condition{{Key: l.key, IfValue: l.value}} }

// call completes the request, and sends it once, after so many failures in a row. The node may hold
// it for the time of the wait, which is half of its deadline at most.
func (l *Lock) call(
	ctx context.Context, request *pb.LockRequest, wait time.Duration, failures int,
) (*pb.LockResponse, *Error) {
	c := l.kv.client
	request.Topic, request.Partition = l.kv.topic, l.kv.options.Partition
	request.KeyKind = &pb.LockRequest_BinaryKey{BinaryKey: []byte(l.key)}
	request.Nonce, request.Ticket, request.Holder = l.nonce, l.ticket, l.options.Holder
	request.Ttl, request.ClusterId = durationpb.New(l.options.TTL), c.clusterID
	ctx, cancel := context.WithTimeout(ctx, wait+max(wait, l.attemptTime(failures)))
	defer cancel()
	r := c.nodes.route(ctx, routeOptions{avoid: l.avoid})
	defer r.close()
	if l.ticket == "" {
		// The lock may be free, so a frozen node must not cost the whole wait.
		wait = 0
	}
	r.expect(wait)
	var node peer.Peer
	// A retry by gRPC would hide an attempt, and would repeat an old value of Waited.
	answer, err := c.keys.Lock(r.ctx, request,
		grpc.WaitForReady(true), grpc.MaxRetryRPCBufferSize(0), grpc.Peer(&node))
	if err == nil {
		l.ticket, l.avoid = answer.Ticket, nil
		return answer, nil
	}
	l.avoid, _ = r.taken()
	failure := appendErrorOf(r.statusOf(err)).needing("KeyService.Lock")
	if node.Addr == nil || failure.Code == codes.Unimplemented {
		failure.outcome = ErrRefused
	}
	return nil, failure
}
