package quorum

import (
	"context"
	"errors"
	"regexp"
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
	if method == pb.KeyService_Txn_FullMethodName && len(s.pauses) > 0 {
		time.Sleep(<-s.pauses)
	}
	return err
}

// next answers the next write, which must be of this kind, and returns the lock's value in it.
func (s *lockScene) next(want string, answer any) string {
	s.Helper()
	call := <-s.calls
	txn, _ := call.request.(*pb.TxnRequest)
	if commit, stamped := call.request.(*pb.CommitRequest); stamped {
		if txn = commit.Txn; answer == txnDone {
			answer = commitDone
		}
	}
	kind, value := "renew", txn.Conditions[0].GetIfBinaryValue()
	if txn.Conditions[0].GetIfAbsent() {
		kind, value = "acquire", txn.Puts[0].GetBinaryValue()
	} else if len(txn.Deletes) > 0 {
		kind = "release"
	}
	expectEqual(s.T, kind, want)
	call.answer(answer)
	return string(value)
}

func (s *lockScene) finish(result error, answers ...any) error {
	s.Helper()
	s.ending <- func() error { return result }
	for _, answer := range answers {
		s.next("release", answer)
	}
	return <-s.done
}

var errOfWork = errors.New("the function's own")

func TestALockIsRenewedUntilItsFunctionReturns(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		value, began := s.next("acquire", txnDone), time.Now()
		expectEqual(s.T, regexp.MustCompile(`^[0-9a-f]{32}\.a_b$`).MatchString(value), true)
		s.cancel()
		expectError(s.T, context.Cause(s.ctx), context.Canceled)
		for range 4 {
			expectEqual(s.T, s.next("renew", `entries {offset: 99}`), value)
		}
		expectEqual(s.T, time.Since(began), 20*time.Second)
		s.next("renew", denied)
		s.next("renew", txnDone)
		expectEqual(s.T, s.lock.Token(), Token{2, 9})
		// The first attempt has deleted the key.
		expectEqual(s.T, s.finish(errOfWork, connectionLost, neverKnown, conditionFalse), errOfWork)
		expectEqual(s.T, s.lock.Held(), false)
	})
}

func TestALateResponseToARenewalDoesNotReviveALock(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		began := time.Now()
		s.pauses <- time.Second
		s.next("acquire", txnDone)
		s.pauses <- 9 * time.Second
		s.next("renew", txnDone)
		<-s.ctx.Done()
		expectEqual(s.T, time.Since(began), 13500*time.Millisecond)
		expectError(s.T, context.Cause(s.ctx), ErrLost)
		time.Sleep(time.Second)
		expectEqual(s.T, s.lock.Held(), false)
		expectError(s.T, errorIn(s.lock.Txn(s.Context(), Txn{})), ErrRefused, ErrLost)
		expectError(s.T, s.finish(errOfWork, txnDone), ErrLost)
	})
}

func TestALateGrantIsRenewedBeforeTheFunctionRuns(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		s.pauses <- 12 * time.Second
		s.next("acquire", txnDone)
		s.next("renew", connectionLost)
		expectEqual(s.T, s.lock, nil)
		s.next("renew", `entries {offset: 99}`)
		expectEqual(s.T, s.lock.Token(), Token{2, 9})
		expectError(s.T, s.finish(nil, txnDone), nil)
	})
}

func TestEachAttemptToAcquireHasANewValue(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		first := s.next("acquire", connectionLost)
		expectEqual(s.T, s.next("renew", conditionFalse), first)
		second := s.next("acquire", conditionFalse)
		(<-s.calls).answer(`called: true`)
		third := s.next("acquire", connectionLost)
		expectEqual(s.T, len(map[string]bool{first: true, second: true, third: true}), 3)
		s.cancel()
		expectEqual(s.T, s.next("release", txnDone), third)
		expectError(s.T, <-s.done, ErrRefused, context.Canceled)
	})
}

func TestACancelledCallDeletesItsKeyAfterItsAttempt(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		attempt, began := <-s.calls, time.Now()
		s.cancel()
		expectError(s.T, <-s.done, ErrRefused, context.Canceled)
		expectEqual(s.T, time.Since(began), cleanupWait)
		expectEqual(s.T, len(s.calls), 0)
		s.calls <- attempt
		value := s.next("acquire", txnDone)
		s.next("release", connectionLost)
		expectEqual(s.T, s.next("release", txnDone), value)
	})
}

func TestAnAttemptThatAProxyHasRepeatedAcquires(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		attempt := <-s.calls
		value := attempt.request.(*pb.TxnRequest).Puts[0].GetBinaryValue()
		own := &pb.KeyEntry{ValueKind: &pb.KeyEntry_BinaryValue{BinaryValue: value}}
		attempt.answer(must(status.Convert(conditionFalse).WithDetails(own)).Err())
		expectEqual(s.T, s.next("renew", txnDone), string(value))
		expectError(s.T, s.finish(nil, txnDone), nil)
	})
}

func TestAReleaseThatItsStampDoesNotSettleGoesOnWithout(t *testing.T) {
	unserved := status.Error(codes.Unimplemented, "")
	for _, c := range []struct {
		answers []any
		want    error
	}{
		{[]any{commitDone + " duplicate: true", conditionFalse}, nil},
		{[]any{unserved, connectionLost, conditionFalse}, nil},
		{[]any{unserved, conditionFalse}, ErrLost},
	} {
		lockTest(t, func(s *lockScene) {
			s.next("acquire", txnDone)
			expectError(s.T, s.finish(nil, c.answers...), c.want)
		})
	}
}

func TestAReleaseLeavesAFrozenNodeWithinAShortTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, calls := keyPuppet(t)
		done := inBackground(func() error {
			return kv.Lock(t.Context(), "k", &LockOptions{TTL: time.Second},
				func(context.Context, *Lock) error { return nil })
		})
		(<-calls).answer(txnDone)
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
	deleted := refusal(codes.NotFound, "UNKNOWN_TOPIC_OR_PARTITION")
	for _, answer := range []error{conditionFalse, topicRestored, deleted} {
		lockTest(t, func(s *lockScene) {
			s.next("acquire", txnDone)
			s.next("renew", answer)
			expectError(s.T, context.Cause(s.ctx), ErrLost)
			expectError(s.T, s.finish(nil, answer), ErrLost)
		})
		lockTest(t, func(s *lockScene) {
			s.next("acquire", txnDone)
			expectError(s.T, s.finish(nil, answer), ErrLost)
		})
	}
}

func TestAPanicReleasesTheLock(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		s.ending <- func() error { panic(errOfWork) }
		s.next("acquire", txnDone)
		s.next("release", txnDone)
		expectEqual(s.T, <-s.done, errOfWork)
	})
}

func TestCloseEndsALock(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		s.next("acquire", txnDone)
		s.kv.client.Close()
		synctest.Wait()
		expectError(s.T, context.Cause(s.ctx), ErrLost, ErrClosed)
		expectError(s.T, s.finish(nil), ErrLost, ErrClosed)
	})
}
