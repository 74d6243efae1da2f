package quorum

// The holder's rules of docs/keys.md, "A lock". Only the release takes a stamp. Each attempt to
// acquire has a new random value instead, so a renewal of that value settles an unknown outcome.

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"sync"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
)

const (
	defaultLockTTL = 15 * time.Second
	// A call that gives up waits so long for its cleanup, because the program may end next.
	cleanupWait = 500 * time.Millisecond
)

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
	// These three are constant once the lock is acquired. The value is nil if no key can have it.
	value   []byte
	topicID *uint64
	token   Token
	// The link of the last failed attempt. Only one attempt runs at a time.
	avoid *link
	// Has the attempt to acquire, which outlives a cancelled call.
	attempt sync.WaitGroup

	// Ends when the lock is lost or released.
	life context.Context
	end  context.CancelCauseFunc

	mutex sync.Mutex
	// When the last successful write was sent.
	sentAt time.Time
}

// lostLock is [ErrLost] with the words for a lock.
type lostLock struct{}

func (lostLock) Error() string { return "the lock is lost" }
func (lostLock) Unwrap() error { return ErrLost }

var errNotRenewed = errors.New("it was not renewed within its TTL")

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
	action := "lock a key of " + kv.topic
	if failure := l.options.check(work != nil); failure != nil {
		return failure.with(ErrRefused).during(action)
	}
	if failure := l.acquire(ctx); failure != nil {
		l.abandon(ctx)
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
		if failure := l.release(ctx, max(l.leaseTime()-l.age(), l.attemptTime(0)), held); !held {
			err = &Error{Code: codes.Aborted, action: action, cause: context.Cause(l.life)}
		} else if failure != nil {
			failure.cause = lostLock{}
			err = failure.with(nil).during(action)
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

// limits returns the contexts of the attempts to acquire, and of the waits between them.
func (l *Lock) limits(ctx context.Context) (trying, waiting context.Context, release func()) {
	bind, waitMax := l.kv.client.bind, l.options.WaitMax
	if l.options.NoWait {
		bind, waitMax = l.kv.client.limit, 0
	} else if waitMax == 0 {
		ctx, release := bind(ctx)
		return ctx, ctx, release
	}
	ctx, unbind := bind(ctx)
	waiting, cancel := context.WithTimeout(ctx, waitMax)
	return ctx, waiting, func() { cancel(); unbind() }
}

func (l *Lock) acquire(ctx context.Context) *Error {
	ctx, waiting, release := l.limits(ctx)
	defer release()
	isWaitOver := func() bool { return waiting.Err() != nil && ctx.Err() == nil }
	turn := l.kv.joinLine(l.key)
	defer turn.leaveLine()
	defer turn.beginWait(waiting)()
	for failures := 0; ctx.Err() == nil; {
		renews := l.value != nil
		failure, again := l.claim(ctx, turn, failures)
		switch age := time.Since(l.sentAt); {
		case failure == nil && (age < l.options.TTL/3 || renews && age < l.leaseTime()):
			return nil
		case failure == nil:
			// The answer was late, so the function must wait for a renewal.
		case renews && l.provesLoss(failure):
			l.value = nil
		case failure.Is(errConditionFailed) && l.value != nil:
			// A proxy has sent the attempt twice, and the first has won.
		case failure.Is(errConditionFailed):
			if ended := turn.awaitChance(waiting); ended != nil && isWaitOver() {
				return failure
			} else if ended != nil {
				return ended
			}
			failures = 0
		case !again, isWaitOver() && !l.options.NoWait:
			return failure
		case !l.kv.client.backOff(ctx, failures, failure):
			return interrupted(ctx, failure)
		default:
			failures++
		}
	}
	return interrupted(ctx, nil)
}

// claim makes one attempt to acquire, or to renew a value that the key may have. It also reports
// whether a failure may pass.
func (l *Lock) claim(ctx context.Context, turn *lockTurn, failures int) (*Error, bool) {
	renews, conditions, kind := l.value != nil, l.ifHeld(), noTurn
	if !renews {
		l.value, l.topicID, l.token = newLockValue(l.options.Holder), nil, Token{}
		conditions, kind = []Condition{{Key: l.key, IfAbsent: true}}, turn.next()
	}
	sentAt := time.Now()
	var answer *pb.TxnResponse
	var failure *Error
	var again bool
	done := make(chan struct{})
	l.attempt.Go(func() {
		defer close(done)
		ctx, release := l.kv.client.bind(context.WithoutCancel(ctx))
		defer release()
		answer, failure, again = l.send(ctx, l.put(conditions), kind, failures)
	})
	select {
	case <-done:
	case <-ctx.Done():
		return interrupted(ctx, nil), false
	}
	if failure == nil {
		l.sentAt, l.topicID = sentAt, answer.TopicId
		l.token = cmp.Or(l.token, keyEntryOf(answer.Entries[0]).Token)
	} else if !renews && failure.outcome == ErrRefused && failure.found != string(l.value) {
		l.value = nil
	}
	return failure, again
}

var unsafeInShells = regexp.MustCompile(`[^A-Za-z0-9._-]`)

func newLockValue(holder string) []byte {
	if holder == "" {
		host, _ := os.Hostname()
		holder = fmt.Sprintf("%s.%d", host, os.Getpid())
	}
	var random [16]byte
	_, _ = cryptorand.Read(random[:]) // It never fails.
	return fmt.Appendf(nil, "%x.%s", random, unsafeInShells.ReplaceAllString(holder, "_"))
}

// abandon deletes a value that the key may have, which would block the others for a whole TTL. The
// last attempt must end first, or it could commit after the Delete has found no key.
func (l *Lock) abandon(ctx context.Context) {
	cleaning, done := context.WithCancel(context.Background())
	defer done()
	if l.kv.client.spawn(func() { l.attempt.Wait(); l.release(ctx, l.options.TTL, false); done() }) {
		sleep(cleaning, cleanupWait)
	}
}

// renew outlasts every error that leaves the key in place, such as a token that has expired.
func (l *Lock) renew() {
	for failures := 0; sleep(l.life, l.options.TTL/3-l.age()) && l.Held(); {
		sentAt := time.Now()
		switch _, failure, _ := l.send(l.life, l.put(l.ifHeld()), noTurn, failures); {
		case failure == nil:
			l.extend(sentAt)
			failures = 0
		case l.provesLoss(failure):
			l.lose(reasonError(failure.Reason))
		default:
			l.kv.client.backOff(l.life, failures, failure.during("renew a lock of "+l.kv.topic))
			failures++
		}
	}
}

// awaitEnd makes no call, so that none can delay the end of the lease.
func (l *Lock) awaitEnd() {
	ctx, release := l.kv.client.bind(l.life)
	defer release()
	for l.Held() {
		sleep(ctx, l.leaseTime()-l.age())
	}
}

// release deletes the key. It returns an error only if the key was taken away during the lease.
func (l *Lock) release(ctx context.Context, limit time.Duration, held bool) (loss *Error) {
	if l.value == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), min(limit, defaultTimeout))
	defer cancel()
	deletion := Txn{Conditions: l.ifHeld(), Deletes: []string{l.key}}
	w, failure := l.kv.newWrite(deletion, l.topicID)
	if held && failure == nil {
		// Only a stamp tells a key that was taken away from a Delete that a proxy has repeated.
		w.attemptTime, w.alone = l.attemptTime, true
		limited := l.kv.client.limitLazily(ctx)
		defer limited.release()
		_, failure = w.commit(limited, l.options.TTL)
	}
	failures, inDoubt := 0, orZero(failure).outcome == ErrUnknown
	if !held || failure != nil && !l.provesLoss(failure) {
		_, failure = retryLoop(ctx, l.kv.client, func(ctx context.Context) (any, *Error, bool) {
			_, failure, again := l.send(ctx, deletion, noTurn, failures)
			failures, inDoubt = failures+1, inDoubt || orZero(failure).outcome == ErrUnknown
			return nil, failure, again
		})
	}
	if failure == nil || inDoubt || !l.provesLoss(failure) || l.age() >= l.leaseTime() {
		return nil
	}
	return failure
}

// extend takes the sending time of a renewal unless the lock is lost, and reports whether it is
// held.
func (l *Lock) extend(sentAt time.Time) bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	switch {
	case l.kv.client.life.Err() != nil:
		l.lose(ErrClosed)
	case time.Since(l.sentAt) >= l.leaseTime():
		l.lose(errNotRenewed)
	case sentAt.After(l.sentAt):
		l.sentAt = sentAt
	}
	return l.life.Err() == nil
}

func (l *Lock) lose(why error) { l.end(fmt.Errorf("%w: %w", lostLock{}, why)) }

func (l *Lock) provesLoss(failure *Error) bool {
	return failure.Is(errConditionFailed) || failure.Is(ErrTopicReplaced) ||
		failure.Is(ErrNotFound) && !l.kv.client.retryable(failure)
}

func (l *Lock) age() time.Duration {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return time.Since(l.sentAt)
}

func (l *Lock) leaseTime() time.Duration { return l.options.TTL / 10 * 9 }

// attemptTime doubles after every second failure, because the cluster may merely be slow.
func (l *Lock) attemptTime(failures int) time.Duration {
	return min(min(l.options.TTL/6, keyAttemptTimeout)<<min(failures/2, 4), l.options.TTL/2)
}

func (l *Lock) ifHeld() []Condition { return []Condition{{Key: l.key, IfValue: l.value}} }

func (l *Lock) put(conditions []Condition) Txn {
	return Txn{Conditions: conditions, Puts: []Put{{l.key, l.value, l.options.TTL}}}
}

// send makes one attempt, after so many failures in a row.
func (l *Lock) send(
	ctx context.Context, txn Txn, turn pb.Turn, failures int,
) (*pb.TxnResponse, *Error, bool) {
	request, failure := l.kv.requestOf(txn, l.topicID)
	if failure != nil {
		return nil, failure, false
	}
	request.Turn = turn
	c, w := l.kv.client, routeOptions{avoid: l.avoid}
	if failures == 0 {
		w.avoid = nil
	}
	defer func() { l.avoid = w.avoid }()
	return c.judgeWrite(c.callAlone(ctx, &w, l.attemptTime(failures), request), request)
}
