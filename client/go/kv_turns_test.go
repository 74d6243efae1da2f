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
}

type lockEvent struct {
	at    time.Time
	value []byte
}

func newLockStore() *lockStore {
	return &lockStore{writing: make(chan struct{}, 1), watches: map[chan lockEvent]bool{}}
}

// lockNode is a client's way to the store.
type lockNode struct {
	pb.UnimplementedKeyServiceServer
	pb.UnimplementedCommitServiceServer
	*lockStore
	link time.Duration
}

func (s *lockStore) connect(t *testing.T, link time.Duration) *KV {
	server := grpc.NewServer()
	pb.RegisterKeyServiceServer(server, lockNode{lockStore: s, link: link})
	pb.RegisterCommitServiceServer(server, lockNode{lockStore: s, link: link})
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
	if !bytes.Equal(txn.Conditions[0].GetIfBinaryValue(), n.value) {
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
	return &pb.TxnResponse{Entries: []*pb.KeyEntry{{}}}, nil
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

func TestEachClientGetsItsTurns(t *testing.T) {
	const long = 200 * time.Millisecond
	for _, c := range []struct {
		clients        int
		lastLink, hold time.Duration
		turns, least   int
	}{
		{2, nearLink, long, 100, 40},
		{2, farLink, long, 100, 40},
		// A resting client may take its rival's yield of 150 ms for a gap. Their rounds then stay out
		// of phase, which leaves a client 100 ms away about a quarter of the turns. The contract
		// promises only a turn in every round, which takes about 2 s. A farther client misses some.
		{2, 50 * time.Millisecond, long, 100, 15},
		{2, 2 * farLink, long, 100, 5},
		{2, farLink, 0, 1000, 1},
		{4, farLink, long, 100, 5},
		{50, farLink, 0, 500, 1},
		{50, farLink, long, 150, 1},
	} {
		t.Run(fmt.Sprint(c.clients, c.lastLink, c.hold), timeless(func(t *testing.T) {
			store := newLockStore()
			var callers []*KV
			for range c.clients - 1 {
				callers = append(callers, store.connect(t, nearLink))
			}
			began := time.Now()
			counts := takeTurns(t, append(callers, store.connect(t, c.lastLink)), c.turns, c.hold)
			t.Log(counts, time.Since(began))
			if slices.Min(counts) < c.least {
				t.Errorf("a client has had fewer than %d turns", c.least)
			}
		}))
	}
}

func TestALoneLoopRestsForATwentiethOfItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const turn = 100 * time.Millisecond
		kv, began := newLockStore().connect(t, 0), time.Now()
		takeTurns(t, []*KV{kv}, 300, turn-2*lockCommitTime)
		expectEqual(t, time.Since(began), 300*turn+10*restTime)
		time.Sleep(loneRoundTime + time.Second)
		kv.client.lockLines.Lock()
		defer kv.client.lockLines.Unlock()
		expectEqual(t, len(kv.client.lockLines.byName), 0)
	})
}

func TestAShortLimitStillGetsAFreeLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, work := newLockStore().connect(t, 0), holdFor(loneRoundTime, func() {})
		for _, options := range []*LockOptions{nil, {NoWait: true}, {WaitMax: restTime / 2}} {
			began := time.Now()
			expectError(t, kv.Lock(t.Context(), "k", options, work), nil)
			expectEqual(t, time.Since(began), loneRoundTime+2*lockCommitTime)
		}
	})
}

func TestARestEndsBesideClientsThatLeaveNoGap(t *testing.T) {
	lockTest(t, func(s *lockScene) {
		s.next("acquire", txnDone)
		time.Sleep(2 * roundTime)
		expectError(s.T, s.finish(nil, txnDone), nil)
		done := inBackground(func() error { return s.kv.Lock(s.Context(), "k", nil, s.work) })
		watch := <-s.calls
		for holder := range holdersMax {
			expectEqual(s.T, len(s.calls), 0)
			watch.answer(fmt.Sprintf(`entries {key: "k" value: "%d"} synced: true`, holder),
				`entries {key: "k" deleted: true}`)
			time.Sleep(gapTime / 2)
		}
		expectEqual(s.T, len(s.calls), 1)
		s.next("acquire", denied)
		expectError(s.T, <-done, ErrAccessDenied)
	})
}

func TestAWaiterBacksOffOnlyAfterSlowAttempts(t *testing.T) {
	for _, delay := range []time.Duration{2 * farLink, 2 * restTime} {
		lockTest(t, func(s *lockScene) {
			for conflicts := 1; conflicts <= jitterStepsMax+1; conflicts++ {
				s.pauses <- delay
				s.next("acquire", conditionFalse)
				began := time.Now()
				(<-s.calls).answer(`synced: true`)
				expectEqual(s.T, time.Since(began) > delay, conflicts > jitterStepsMax && delay > restTime)
			}
			s.next("acquire", txnDone)
			expectError(s.T, s.finish(nil, txnDone), nil)
		})
	}
}

func TestTheWaitersOfAClientQueueBehindOneWatch(t *testing.T) {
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
		expectEqual(t, len(store.watches), 1)
		store.mutex.Unlock()
		calls.Wait()
		expectEqual(t, fmt.Sprint(order), "[0 2 3 4 6 7 8]")
	})
}
