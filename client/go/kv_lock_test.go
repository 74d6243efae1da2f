package quorum

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// lockScene is a call of Lock with the default TTL of 15 s.
type lockScene struct {
	*testing.T
	kv     *KV
	calls  chan keyCall
	cancel context.CancelFunc
	// The arguments of the function; nil until it runs.
	ctx  context.Context
	lock *Lock
	// The function ends with a call of this.
	ending chan func() error
	done   <-chan error
	// Each value holds one response back for so long, as a pause of the process does.
	pauses chan time.Duration
}

func lockTest(t *testing.T, test func(*lockScene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &lockScene{T: t, ending: make(chan func() error, 1), pauses: make(chan time.Duration, 1)}
		s.kv, s.calls = keyPuppet(t, grpc.WithChainUnaryInterceptor(s.pause))
		var ctx context.Context
		ctx, s.cancel = context.WithCancel(t.Context())
		s.done = inBackground(func() (err error) {
			defer func() {
				if value := recover(); value != nil {
					err = value.(error)
				}
			}()
			return s.kv.Lock(ctx, "k", &LockOptions{Holder: "a b"}, s.work)
		})
		test(s)
	})
}

func (s *lockScene) work(ctx context.Context, lock *Lock) error {
	s.ctx, s.lock = ctx, lock
	return (<-s.ending)()
}

func (s *lockScene) pause(ctx context.Context, method string, in, out any, to *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	err := invoke(ctx, method, in, out, to, options...)
	if method == pb.KeyService_Lock_FullMethodName && len(s.pauses) > 0 {
		time.Sleep(<-s.pauses)
	}
	return err
}

const (
	lockHeld = `ticket: "held" topic_id: 7
		held {valid_for {seconds: 13 nanos: 500000000} value: "v" leader_epoch: 2 offset: 9}`
	lockWaits, lockLost, lockReleased = `ticket: "waits"`, `ticket: "lost" lost: true`, `ticket: "x"`
)

// nextOfLock answers the next call, which must be of this kind. It returns nil for a "delete".
func nextOfLock(t *testing.T, calls chan keyCall, want string, answers ...any) *pb.LockRequest {
	t.Helper()
	call, kind := <-calls, "acquire"
	request, _ := call.request.(*pb.LockRequest)
	if commit, stamped := call.request.(*pb.CommitRequest); stamped {
		kind = "delete"
		expectEqual(t, string(commit.Txn.Conditions[0].GetIfBinaryValue()), "v")
	} else if request.Release {
		kind = "release"
	} else if request.Ticket != "" {
		kind = map[string]string{"held": "renew", "waits": "wait"}[request.Ticket]
	}
	expectEqual(t, kind, want)
	call.answer(answers...)
	return request
}

func (s *lockScene) next(want string, answers ...any) *pb.LockRequest {
	s.Helper()
	return nextOfLock(s.T, s.calls, want, answers...)
}

// finish ends the function. The steps are kinds of calls and their answers, in turn.
func (s *lockScene) finish(result error, steps ...any) error {
	s.Helper()
	s.ending <- func() error { return result }
	for step := range slices.Chunk(steps, 2) {
		s.next(step[0].(string), step[1])
	}
	return <-s.done
}

var errOfWork = errors.New("the function's own")

func TestALockIsRenewedUntilItsFunctionReturns(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		first, began := s.next("acquire", lockHeld), time.Now()
		expectEqual(s.T, first.Holder+" "+first.Ttl.AsDuration().String(), "a b 15s")
		s.cancel()
		expectError(s.T, context.Cause(s.ctx), context.Canceled)
		for range 4 {
			expectEqual(s.T, s.next("renew", lockHeld).Nonce, first.Nonce)
		}
		expectEqual(s.T, time.Since(began), 20*time.Second)
		s.next("renew", denied)
		s.next("renew", lockHeld)
		expectEqual(s.T, s.lock.Token(), Token{2, 9})
		// The first attempt has deleted the key.
		expectEqual(s.T, s.finish(errOfWork,
			"delete", connectionLost, "delete", neverKnown, "release", lockLost), errOfWork)
		expectEqual(s.T, s.lock.Held(), false)
	})
}

func TestALateResponseToARenewalDoesNotReviveALock(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		began := time.Now()
		s.pauses <- time.Second
		s.next("acquire", lockHeld)
		s.pauses <- 9 * time.Second
		s.next("renew", lockHeld)
		<-s.ctx.Done()
		expectEqual(s.T, time.Since(began), 13500*time.Millisecond)
		expectError(s.T, context.Cause(s.ctx), ErrLost)
		time.Sleep(time.Second)
		expectEqual(s.T, s.lock.Held(), false)
		expectError(s.T, errorIn(s.lock.Txn(s.Context(), Txn{})), ErrRefused, ErrLost)
		expectError(s.T, s.finish(errOfWork, "release", lockReleased), ErrLost)
	})
}

func TestAReleaseThatItsStampDoesNotSettleGoesOnWithout(t *testing.T) {
	unserved := status.Error(codes.Unimplemented, "")
	for _, c := range []struct {
		steps []any
		want  error
	}{
		{[]any{"delete", commitDone + " duplicate: true", "release", lockLost}, nil},
		{[]any{"delete", unserved, "release", connectionLost, "release", lockLost}, nil},
		{[]any{"delete", unserved, "release", lockReleased}, nil},
		{[]any{"delete", unserved, "release", lockLost}, ErrLost},
	} {
		lockTest(t, func(s *lockScene) {
			s.next("acquire", lockHeld)
			expectError(s.T, s.finish(nil, c.steps...), c.want)
		})
	}
}

func TestAReleaseLeavesAFrozenNodeWithinAShortTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, calls := keyPuppet(t)
		done := lockAside(t.Context(), kv, &LockOptions{TTL: time.Second})
		(<-calls).answer(`ticket: "held" topic_id: 7 held {valid_for {nanos: 900000000} value: "v"}`)
		expectEqual(t, (<-calls).stamp(), "1/0")
		select {
		case <-time.After(time.Second / 3):
			t.Error("the release was not repeated")
		case call := <-calls:
			expectEqual(t, call.stamp(), "1/0+")
			call.answer(commitDone)
		}
		expectError(t, <-done, nil)
	})
}

func TestALockWhoseKeyIsGoneIsLostAtOnce(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		s.next("acquire", lockHeld)
		s.next("renew", lockLost)
		expectError(s.T, context.Cause(s.ctx), ErrLost)
		expectError(s.T, s.finish(nil, "release", lockLost), ErrLost)
	})
	deleted := refusal(codes.NotFound, "UNKNOWN_TOPIC_OR_PARTITION")
	for _, answer := range []error{conditionFalse, topicRestored, deleted} {
		lockTest(t, func(s *lockScene) {
			s.next("acquire", lockHeld)
			expectError(s.T, s.finish(nil, "delete", answer), ErrLost)
		})
	}
}

func TestAPanicReleasesTheLock(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		s.ending <- func() error { panic(errOfWork) }
		s.next("acquire", lockHeld)
		s.next("delete", commitDone)
		expectEqual(s.T, <-s.done, errOfWork)
	})
}

func TestCloseEndsALock(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		s.next("acquire", lockHeld)
		s.kv.client.Close()
		synctest.Wait()
		expectError(s.T, context.Cause(s.ctx), ErrLost, ErrClosed)
		expectError(s.T, s.finish(nil), ErrLost, ErrClosed)
	})
}
