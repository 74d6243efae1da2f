package quorum

// Clients compete for one lock, on simulated time.

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

const (
	// Each is one way.
	nearLink, farLink = 100 * time.Microsecond, 30 * time.Millisecond
	lockCommitTime    = time.Millisecond
)

// lockStore is a cluster with one key.
type lockStore struct {
	// Has a value during a write.
	writing chan struct{}
	mutex   sync.Mutex
	value   []byte
	watches map[chan lockEvent]bool
	watched int
	// The start of each wait.
	waiters map[chan struct{}]time.Time
	// Whether a waiter is called, and has not acquired yet.
	calling bool
}

// callFirst needs the mutex.
func (s *lockStore) callFirst() {
	var first chan struct{}
	for waiter, since := range s.waiters {
		if first == nil || since.Before(s.waiters[first]) {
			first = waiter
		}
	}
	if first != nil && s.value == nil && !s.calling {
		delete(s.waiters, first)
		close(first)
		s.calling = true
	}
}

type lockEvent struct {
	at    time.Time
	value []byte
}

func newLockStore() *lockStore {
	return &lockStore{writing: make(chan struct{}, 1), watches: map[chan lockEvent]bool{},
		waiters: map[chan struct{}]time.Time{}}
}

// lockNode is a client's way to the store.
type lockNode struct {
	pb.UnimplementedKeyServiceServer
	pb.UnimplementedCommitServiceServer
	pb.UnimplementedTurnServiceServer
	*lockStore
	link time.Duration
}

func (s *lockStore) connect(t *testing.T, link time.Duration) *KV {
	server := grpc.NewServer()
	pb.RegisterKeyServiceServer(server, lockNode{lockStore: s, link: link})
	pb.RegisterCommitServiceServer(server, lockNode{lockStore: s, link: link})
	pb.RegisterTurnServiceServer(server, lockNode{lockStore: s, link: link})
	pb.RegisterLogServiceServer(server, &scriptedLog{})
	pb.RegisterAdminServiceServer(server, scriptedAdmin{})
	t.Cleanup(func() { time.Sleep(time.Second) }) // The handlers end.
	return network{}.serve(t, "first:1", server).connect(t, WithDirect()).KV("t")
}

func (n lockNode) Txn(_ context.Context, txn *pb.TxnRequest) (*pb.TxnResponse, error) {
	time.Sleep(n.link)
	defer time.Sleep(n.link)
	n.writing <- struct{}{}
	defer func() { <-n.writing }()
	n.mutex.Lock()
	yields := txn.Turn == pb.Turn_TURN_YIELD && (n.calling || len(n.waiters) > 0)
	n.mutex.Unlock()
	if yields || !bytes.Equal(txn.Conditions[0].GetIfBinaryValue(), n.value) {
		return nil, conditionFalse
	}
	time.Sleep(lockCommitTime)
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if n.value = nil; len(txn.Puts) > 0 {
		n.value = txn.Puts[0].GetBinaryValue()
	}
	for events := range n.watches {
		events <- lockEvent{time.Now(), n.value}
	}
	n.calling = false
	n.callFirst()
	return &pb.TxnResponse{Entries: []*pb.KeyEntry{{}}}, nil
}

func (n lockNode) AwaitTurn(
	ctx context.Context, r *pb.AwaitTurnRequest,
) (*pb.AwaitTurnResponse, error) {
	time.Sleep(n.link)
	defer time.Sleep(n.link)
	called := make(chan struct{})
	n.mutex.Lock()
	n.waiters[called] = time.Now().Add(-r.Waited.AsDuration())
	n.callFirst()
	n.mutex.Unlock()
	select {
	case <-called:
	case <-time.After(r.Timeout.AsDuration()):
	case <-ctx.Done():
	}
	n.mutex.Lock()
	defer n.mutex.Unlock()
	_, waits := n.waiters[called]
	delete(n.waiters, called)
	return &pb.AwaitTurnResponse{Called: !waits}, nil
}

func (n lockNode) Commit(ctx context.Context, r *pb.CommitRequest) (*pb.CommitResponse, error) {
	answer, err := n.Txn(ctx, r.Txn)
	return &pb.CommitResponse{Txn: answer}, err
}

func (n lockNode) Watch(_ *pb.WatchRequest, stream pb.KeyService_WatchServer) error {
	time.Sleep(n.link)
	events := make(chan lockEvent, 200)
	n.mutex.Lock()
	n.watches[events] = true
	n.watched++
	events <- lockEvent{time.Now(), n.value}
	n.mutex.Unlock()
	defer func() { n.mutex.Lock(); delete(n.watches, events); n.mutex.Unlock() }()
	for {
		select {
		case event := <-events:
			// The holder learns of its release before any watcher does.
			time.Sleep(time.Until(event.at) + n.link + nearLink)
			_ = stream.Send(&pb.WatchResponse{Synced: true, Entries: []*pb.KeyEntry{{
				KeyKind: &pb.KeyEntry_Key{Key: "k"}, Deleted: event.value == nil,
				ValueKind: &pb.KeyEntry_BinaryValue{BinaryValue: event.value}}}})
		case <-stream.Context().Done():
			return nil
		}
	}
}

func holdFor(hold time.Duration, note func()) func(context.Context, *Lock) error {
	return func(context.Context, *Lock) error { note(); time.Sleep(hold); return nil }
}

// takeTurns lets each caller lock in a loop, and returns how many of the turns each has had.
func takeTurns(t *testing.T, callers []*KV, turns int, hold time.Duration) []int {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	counts := make([]int, len(callers))
	var loops sync.WaitGroup
	for i, kv := range callers {
		work := holdFor(hold, func() {
			counts[i]++
			if turns--; turns == 0 {
				cancel()
			}
		})
		loops.Go(func() {
			for kv.Lock(ctx, "k", nil, work) == nil {
			}
		})
	}
	loops.Wait()
	expectEqual(t, turns, 0)
	return counts
}

func TestClientsShareALockEvenly(t *testing.T) {
	for _, clients := range []int{2, 12} {
		synctest.Test(t, func(t *testing.T) {
			store := newLockStore()
			callers := []*KV{store.connect(t, farLink)}
			for range clients - 1 {
				callers = append(callers, store.connect(t, nearLink))
			}
			counts := takeTurns(t, callers, 10*clients, 200*time.Millisecond)
			expectEqual(t, fmt.Sprint(slices.Compact(counts)), "[10]")
			expectEqual(t, store.watched, 0)
		})
	}
}

func TestALoneLoopNeverWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, began := newLockStore().connect(t, 0), time.Now()
		takeTurns(t, []*KV{kv}, 50, time.Second-2*lockCommitTime)
		expectEqual(t, time.Since(began), 50*time.Second)
		kv.client.lockLines.Lock()
		defer kv.client.lockLines.Unlock()
		expectEqual(t, len(kv.client.lockLines.byName), 0)
	})
}

// step answers the next call, which must be of this kind: the `turn` of an acquire, or a method.
func step(t *testing.T, calls chan keyCall, want string, answers ...any) keyCall {
	t.Helper()
	call := <-calls
	got := string(proto.MessageName(call.request).Name())
	if txn, ok := call.request.(*pb.TxnRequest); ok {
		got = txn.Turn.String()
	}
	expectEqual(t, got, want)
	call.answer(answers...)
	return call
}

const (
	yield, take, plain = "TURN_YIELD", "TURN_TAKE", "TURN_UNSPECIFIED"
	awaitTurn          = "AwaitTurnRequest"
	keyTaken           = `entries {key: "k" value: "other"} synced: true`
	keyDeleted         = `entries {key: "k" deleted: true}`
)

func TestAWaiterKeepsItsPlaceThroughTimeoutsFailuresAndLostRaces(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		began := time.Now()
		step(s.T, s.calls, yield, conditionFalse)
		for _, answer := range []any{"", stopping, connectionLost, "called: true"} {
			call := step(s.T, s.calls, awaitTurn)
			request := call.request.(*pb.AwaitTurnRequest)
			expectEqual(s.T, request.Waited.AsDuration(), time.Since(began))
			expectEqual(s.T, request.Timeout.AsDuration(), turnWaitMax)
			time.Sleep(turnWaitMax)
			call.answer(answer)
		}
		step(s.T, s.calls, take, conditionFalse)
		// A node that never answers is left.
		step(s.T, s.calls, awaitTurn)
		step(s.T, s.calls, awaitTurn, "called: true")
		step(s.T, s.calls, take, throttled)
		step(s.T, s.calls, take, txnDone)
		step(s.T, s.calls, plain, txnDone)
		expectError(s.T, s.finish(nil, txnDone), nil)
	})
}

func lockAside(t *testing.T, kv *KV, options *LockOptions) <-chan error {
	work := holdFor(0, func() {})
	return inBackground(func() error { return kv.Lock(t.Context(), "k", options, work) })
}

func TestACallNearItsLimitIgnoresTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, calls := keyPuppet(t)
		done := lockAside(t, kv, &LockOptions{NoWait: true})
		step(t, calls, take, conditionFalse)
		expectError(t, <-done, ErrConflict)

		for _, released := range []bool{false, true} {
			began := time.Now()
			done = lockAside(t, kv, &LockOptions{WaitMax: time.Second})
			step(t, calls, yield, conditionFalse)
			wait := step(t, calls, awaitTurn).request.(*pb.AwaitTurnRequest)
			expectEqual(t, wait.Timeout.AsDuration(), time.Second-hurryTime)
			step(t, calls, take, conditionFalse)
			expectEqual(t, time.Since(began), time.Second-hurryTime)
			if watch := step(t, calls, "WatchRequest", keyTaken); released {
				watch.answer(keyDeleted)
				step(t, calls, take, txnDone)
				step(t, calls, "CommitRequest", commitDone)
				expectError(t, <-done, nil)
			} else {
				expectError(t, <-done, ErrConflict)
				expectEqual(t, time.Since(began), time.Second)
			}
		}
	})
}

func TestAClientDoesWithoutTheQueueForAMinute(t *testing.T) {
	for _, answer := range []error{status.Error(codes.Unimplemented, ""), throttled, denied} {
		synctest.Test(t, func(t *testing.T) {
			kv, calls := keyPuppet(t)
			acquire := func(done <-chan error, turn string) {
				step(t, calls, turn, txnDone)
				step(t, calls, "CommitRequest", commitDone)
				expectError(t, <-done, nil)
			}
			done := lockAside(t, kv, nil)
			step(t, calls, yield, conditionFalse)
			step(t, calls, awaitTurn, answer)
			step(t, calls, plain, conditionFalse)
			watch := step(t, calls, "WatchRequest", "reset: true", keyTaken, "reset: true")
			time.Sleep(time.Second)
			expectEqual(t, len(calls), 0)
			watch.answer("synced: true")
			acquire(done, plain)
			acquire(lockAside(t, kv, nil), plain)
			time.Sleep(noQueueTime)
			acquire(lockAside(t, kv, nil), yield)
		})
	}
}

func TestTheWaitersOfAClientQueueBehindOneCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newLockStore()
		kv := store.connect(t, nearLink)
		var order []int
		var calls sync.WaitGroup
		for i := range 9 {
			// The second and the sixth give up.
			options, want := &LockOptions{}, error(nil)
			if i%4 == 1 {
				options.WaitMax, want = time.Second/time.Duration(i), ErrConflict
			}
			work := holdFor(2*time.Second, func() { order = append(order, i) })
			own := kv.client.KV("t")
			calls.Go(func() { expectError(t, own.Lock(t.Context(), "k", options, work), want) })
			time.Sleep(10 * time.Millisecond)
		}
		store.mutex.Lock()
		expectEqual(t, len(store.watches)+len(store.waiters), 1)
		store.mutex.Unlock()
		calls.Wait()
		expectEqual(t, fmt.Sprint(order), "[0 2 3 4 6 7 8]")
	})
}
