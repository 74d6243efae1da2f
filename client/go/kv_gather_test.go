package quorum

// When the calls of keys share a batch, and how each keeps its own time and outcome.

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

func (c keyCall) key() string { return string(c.request.(*pb.GetKeyRequest).GetBinaryKey()) }

func TestFurtherCallsWaitUntilOneEndsOrForAMillisecond(t *testing.T) {
	busyTest(t, func(t *testing.T, kv *busyKV) {
		began := time.Now()
		expectEqual(t, kv.held[0].batch == nil && kv.held[1].batch == nil, true)
		kv.get(t.Context(), "a")
		kv.remove(t.Context(), "b")
		expectEqual(t, len(kv.calls), 0)
		kv.held[0].answer("")
		get, write := <-kv.calls, <-kv.calls
		expectEqual(t, get.batch != nil && get.batch == write.batch, true)
		expectEqual(t, time.Since(began), 0)

		kv.get(t.Context(), "c")
		late := <-kv.calls
		expectEqual(t, time.Since(began), gatherWaitMax)
		write.answer(commitDone)
		for _, call := range []keyCall{get, late, kv.held[1]} {
			call.answer("")
		}
		kv.client.keyLanes.Lock()
		defer kv.client.keyLanes.Unlock()
		expectEqual(t, len(kv.client.keyLanes.byWay), 0)
	})
}

func TestABatchHasLimits(t *testing.T) {
	for size, want := range map[int]string{1: "[128 72]", gatheredBytesMax - 100: "[64 64 64 8]"} {
		busyTest(t, func(t *testing.T, kv *busyKV) {
			for range 200 {
				kv.start(func() error { return errorIn(kv.Put(t.Context(), "k", make([]byte, size), nil)) })
			}
			var counts []int
			var last *shownBatch
			for range 200 {
				if b := (<-kv.calls).batch; b != last {
					counts, last = append(counts, len(b.request.Operations)), b
					expectEqual(t, proto.Size(&b.request) <= keyBatchBytesMax, true)
				}
			}
			expectEqual(t, fmt.Sprint(counts), want)
		})
	}
}

func TestSomeCallsGoAloneAndAtOnce(t *testing.T) {
	busyTest(t, func(t *testing.T, kv *busyKV) {
		ctx, began := t.Context(), time.Now()
		next := func() keyCall {
			t.Helper()
			call := <-kv.calls
			expectEqual(t, call.batch, nil)
			return call
		}
		go kv.Put(ctx, "large", make([]byte, gatheredBytesMax), nil)
		next()
		go kv.Put(ctx, "lease", nil, &PutOptions{If: IfAbsent(), TTL: time.Minute})
		next()
		kv.get(metadata.AppendToOutgoingContext(ctx, "trace", "1"), "traced")
		next()
		locked := inBackground(func() error {
			return kv.Lock(ctx, "lock", nil, func(ctx context.Context, lock *Lock) error {
				return errorIn(lock.Txn(ctx, Txn{Deletes: []string{"k"}}))
			})
		})
		for _, answer := range []string{lockHeld, commitDone, commitDone} {
			next().answer(answer)
		}
		expectError(t, <-locked, nil)
		expectEqual(t, time.Since(began), 0)
	})
}

func TestABadOrSlowOperationLeavesItsNeighboursAlone(t *testing.T) {
	busyTest(t, func(t *testing.T, kv *busyKV) {
		ctx := t.Context()
		slow, forbidden, fast := kv.get(ctx, "slow"), kv.get(ctx, "forbidden"), kv.remove(ctx, "fast")
		expectError(t, kv.Delete(ctx, "k", &DeleteOptions{If: IfVersion("\xff")}), ErrRefused)
		calls := []keyCall{<-kv.calls, <-kv.calls, <-kv.calls}
		expectEqual(t, len(calls[0].batch.request.Operations), 3)
		calls[2].answer(commitDone)
		expectError(t, <-fast, nil)
		calls[1].answer(denied)
		expectError(t, <-forbidden, ErrAccessDenied)
		expectEqual(t, len(slow), 0)

		calls[0].answer(nodeError(codes.DeadlineExceeded, "REQUEST_TIMED_OUT"))
		retry := <-kv.calls
		expectEqual(t, retry.request.(*pb.GetKeyRequest).Timeout.AsDuration(), 2*keyAttemptTimeout)
		retry.answer("")
		expectError(t, <-slow, nil)
	})
}

func TestACallerThatLeavesBeforeItsBatchSendsNothing(t *testing.T) {
	busyTest(t, func(t *testing.T, kv *busyKV) {
		ctx, cancel := context.WithCancel(t.Context())
		left := kv.remove(ctx, "left")
		cancel()
		expectError(t, <-left, ErrRefused, context.Canceled)
		stays := kv.get(t.Context(), "stays")
		call := <-kv.calls
		expectEqual(t, fmt.Sprint(call.key(), len(call.batch.request.Operations)), "stays1")
		call.answer("")
		expectError(t, <-stays, nil)

		expectError(t, <-kv.remove(within(t, gatherWaitMax/2), "left"), ErrRefused)
		time.Sleep(time.Second)
		expectEqual(t, len(kv.calls), 0)
	})
}

func TestEachOperationHasItsCallersTimeAndABatchEndsWithItsLastCaller(t *testing.T) {
	for _, patientLeaves := range []bool{true, false} {
		busyTest(t, func(t *testing.T, kv *busyKV) {
			ctx, cancel := context.WithCancel(within(t, time.Second))
			defer cancel()
			hasty, patient := kv.remove(within(t, 100*time.Millisecond), "a"), kv.get(ctx, "b")
			first, second := <-kv.calls, <-kv.calls
			stream := first.batch.stream.Context()
			deadline, _ := stream.Deadline()
			expectEqual(t, fmt.Sprint(first.limit, second.limit, time.Until(deadline)), "99ms 999ms 999ms")
			expectError(t, <-hasty, ErrUnknown, context.DeadlineExceeded)
			synctest.Wait()
			expectEqual(t, stream.Err(), nil)
			if patientLeaves {
				cancel()
				expectError(t, <-patient, context.Canceled)
			} else {
				second.answer("")
				expectError(t, <-patient, nil)
			}
			synctest.Wait()
			expectEqual(t, stream.Err(), context.Canceled)
		})
	}
}

func TestGatheredCallsEndAfterTheDefaultTimeAndWithTheirClient(t *testing.T) {
	busyTest(t, func(t *testing.T, kv *busyKV) {
		began := time.Now()
		for _, done := range []<-chan error{kv.get(t.Context(), "a"), kv.get(t.Context(), "b")} {
			expectError(t, <-done, context.DeadlineExceeded)
		}
		expectEqual(t, time.Since(began), defaultTimeout)
	})
	busyTest(t, func(t *testing.T, kv *busyKV) {
		sent := kv.remove(t.Context(), "sent")
		<-kv.calls
		waiting := kv.remove(t.Context(), "waiting")
		kv.client.Close()
		expectError(t, <-sent, ErrUnknown, ErrClosed)
		expectError(t, <-waiting, ErrRefused, ErrClosed)
	})
}

func TestEachOperationLeavesAFailedLeaderInTime(t *testing.T) {
	for name, fail := range map[string]func(*fakeNode){
		"frozen":  (*fakeNode).freeze,
		"cut off": func(n *fakeNode) { n.cut.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			clusterTest(t, func(t *testing.T, c *fakeCluster) {
				_, get := c.hinted()
				fail(c.node(1))
				began := time.Now()
				var callers sync.WaitGroup
				for range 50 {
					callers.Go(func() { must(0, get()) })
				}
				callers.Wait()
				expectEqual(t, time.Since(began) < hintedWait+2*backoffFirst, true)
				expectEqual(t, c.nodesOf(9, get), "[2 3]")
			})
		})
	}
}

// The stream itself ends well, which must not speak for the node.
func TestANodeWhoseOperationTimesOutIsAvoided(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		kv, get := c.hinted()
		// The calls seem to be open, so that only a batch reaches the node.
		way := keyWay{hint: 1, limit: hintedWait}
		kv.client.keyLanes.byWay[way] = &keyLane{client: kv.client, way: way, open: openCallsMax}
		c.node(1).cut.Store(true)
		must(0, get())
		expectEqual(t, c.nodesOf(9, get), "[2 3]")
	})
}

func TestGetManyKeepsTheOrderAndFailsWithAnyGet(t *testing.T) {
	busyTest(t, func(t *testing.T, kv *busyKV) {
		keys := []string{"a", "absent", "b"}
		var entries []KeyEntry
		getMany := func() (err error) { entries, err = kv.GetMany(t.Context(), keys); return err }
		done := kv.start(getMany)
		for _, call := range slices.Backward([]keyCall{<-kv.calls, <-kv.calls, <-kv.calls}) {
			answer := fmt.Sprintf(`entry {key: %q value: "v" version: "1"}`, call.key())
			if call.key() == "absent" {
				answer = ""
			}
			call.answer(answer)
		}
		expectError(t, <-done, nil)
		var got seen
		for _, entry := range entries {
			got.add(entry.Key, entry.Version, entry.Value != nil)
		}
		got.expect(t, "a 1 true", "absent (absent) false", "b 1 true")

		done = kv.start(getMany)
		(<-kv.calls).answer(denied)
		expectError(t, <-done, ErrAccessDenied)
		expectEqual(t, len(entries), 0)
	})
}
