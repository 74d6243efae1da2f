package quorum

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func lockAside(ctx context.Context, kv *KV, options *LockOptions) <-chan error {
	defer synctest.Wait()
	return inBackground(func() error {
		return kv.Lock(ctx, "k", options, func(context.Context, *Lock) error { return nil })
	})
}

func TestAWaiterKeepsItsPlaceAndItsNonceThroughFailures(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		began, nonce := time.Now(), s.next("acquire", connectionLost).Nonce
		expectEqual(s.T, s.next("acquire", lockWaits).Nonce, nonce)
		for _, answer := range []any{lockWaits, stopping, connectionLost, throttled, lockWaits} {
			call := <-s.calls
			request := call.request.(*pb.LockRequest)
			expectEqual(s.T, request.Waited.AsDuration(), time.Since(began))
			expectEqual(s.T, request.Nonce+request.Ticket, nonce+"waits")
			expectEqual(s.T, request.Wait, nil)
			time.Sleep(lockWaitMax)
			call.answer(answer)
		}
		// A node that never answers is left.
		s.next("wait")
		began = time.Now()
		s.next("wait", lockHeld)
		expectEqual(s.T, time.Since(began).Truncate(time.Second), 2*lockWaitMax)
		expectError(s.T, s.finish(nil, "delete", commitDone), nil)
	})
}

func TestALateGrantIsRenewedBeforeTheFunctionRuns(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		s.pauses <- 6 * time.Second
		first := s.next("acquire", lockHeld)
		s.next("renew", lockLost)
		s.pauses <- 6 * time.Second
		expectEqual(s.T, s.next("acquire", lockHeld).Nonce == first.Nonce, false)
		s.next("renew", connectionLost)
		expectEqual(s.T, s.lock, nil)
		s.next("renew", lockHeld)
		expectEqual(s.T, s.lock.Token(), Token{2, 9})
		expectError(s.T, s.finish(nil, "delete", commitDone), nil)
	})
}

func TestACancelledCallReleasesByItsNonce(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		nonce, began := s.next("acquire").Nonce, time.Now()
		s.cancel()
		s.next("release")
		expectError(s.T, <-s.done, ErrRefused, context.Canceled)
		expectEqual(s.T, time.Since(began), cleanupWait)
		expectEqual(s.T, s.next("release", lockReleased).Nonce, nonce)
	})
}

func TestTheLimitsOfAWait(t *testing.T) {
	for _, c := range []struct {
		options        LockOptions
		deadline, wait time.Duration
		want           error
	}{
		{LockOptions{NoWait: true, WaitMax: time.Hour}, time.Hour, 0, ErrConflict},
		{LockOptions{WaitMax: time.Second}, time.Hour, time.Second, ErrConflict},
		{LockOptions{WaitMax: time.Hour}, time.Second, time.Second, context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			kv, calls := keyPuppet(t)
			ctx, cancel := context.WithTimeout(t.Context(), c.deadline)
			defer cancel()
			done := lockAside(ctx, kv, &c.options)
			wait := nextOfLock(t, calls, "acquire", conditionFalse).Wait
			expectEqual(t, wait != nil && wait.AsDuration() == c.wait, true)
			err := <-done
			expectError(t, err, ErrRefused, c.want)
			expectEqual(t, errors.Is(err, ErrConflict), c.want == ErrConflict)
			expectEqual(t, len(calls), 0)
		})
	}
}

func TestADeadlineDoesNotMakeThePoolAvoidANodeThatHoldsAWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, calls := keyPuppet(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		done := lockAside(ctx, kv, nil)
		nextOfLock(t, calls, "acquire")
		<-ctx.Done()
		synctest.Wait()
		kv.client.nodes.mutex.Lock()
		expectEqual(t, len(kv.client.nodes.avoidedUntil), 0)
		kv.client.nodes.mutex.Unlock()
		nextOfLock(t, calls, "release", lockReleased)
		expectError(t, <-done, ErrRefused, context.DeadlineExceeded)
	})
}

func TestALockOnOlderNodesSaysWhatToDo(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		s.next("acquire", status.Error(codes.Unimplemented, ""))
		expectEqual(s.T, strings.Contains(fmt.Sprint(<-s.done), "upgrade the nodes first"), true)
		expectEqual(s.T, len(s.calls), 0)
	})
}

func TestTheWaitersOfAClientQueueBehindOneCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, calls := keyPuppet(t)
		var done []<-chan error
		for _, options := range []LockOptions{{}, {Holder: "1"}, {WaitMax: time.Second}, {Holder: "3"}} {
			done = append(done, lockAside(t.Context(), kv.client.KV("t"), &options))
		}
		front := <-calls
		// Near its limit, a waiter passes the others.
		hurried := nextOfLock(t, calls, "acquire", conditionFalse)
		expectEqual(t, hurried.Waited.AsDuration(), time.Second-hurryTime)
		expectError(t, <-done[2], ErrConflict)
		for _, holder := range []string{"1", "3"} {
			expectEqual(t, len(calls), 0)
			front.answer(denied)
			front = <-calls
			expectEqual(t, front.request.(*pb.LockRequest).Holder, holder)
		}
		front.answer(lockHeld)
		nextOfLock(t, calls, "delete", commitDone)
		expectError(t, <-done[3], nil)
		kv.client.lockLines.Lock()
		defer kv.client.lockLines.Unlock()
		expectEqual(t, len(kv.client.lockLines.byName), 0)
	})
}
