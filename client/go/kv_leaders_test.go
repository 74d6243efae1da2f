package quorum

import (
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
)

// DescribeTopic gives every topic 100 partitions. Node 3 leads that of the tenant "acme", and the
// cluster's leader all others.
func (n *fakeNode) DescribeTopic(
	context.Context, *pb.DescribeTopicRequest,
) (*pb.DescribeTopicResponse, error) {
	n.cluster.descriptions.Add(1)
	topic := &pb.TopicDescription{TopicId: 7, PartitionCount: 100,
		Config: map[string]string{"key.partitioner": "prefix"}}
	for index := range topic.PartitionCount {
		leader := n.cluster.leader.Load()
		if index == acmePartition {
			leader = 3
		}
		topic.Partitions = append(topic.Partitions,
			&pb.TopicDescription_Partition{Partition: &index, LeaderId: &leader})
	}
	return &pb.DescribeTopicResponse{Topic: topic}, orZero(n.cluster.undescribed.Load())
}

var acmePartition = PartitionOfKey([]byte("acme"), 100)

func (n *fakeNode) serveKey(ctx context.Context, timeout time.Duration) error {
	n.cluster.keyCalls.add(n.id)
	if err := n.keyFailure.Load(); err != nil {
		return *err
	}
	return n.forward(ctx, timeout)
}

// nodesOf makes a call so often, and returns the nodes that have got it, such as "[1 3]".
func (c *fakeCluster) nodesOf(times int, call func() error) string {
	c.keyCalls.take()
	for range times {
		must(0, call())
	}
	synctest.Wait()
	return fmt.Sprint(slices.Compact(slices.Sorted(slices.Values(c.keyCalls.take()))))
}

func getting(t *testing.T, kv *KV, key string) func() error {
	return func() error {
		_, _, err := kv.Get(patience(t), key)
		return err
	}
}

// hinted returns a Get whose client has just learnt that node 1 leads.
func (c *fakeCluster) hinted(options ...grpc.DialOption) (*KV, func() error) {
	kv := c.connect("node2:1", options...).KV("t")
	get := getting(c.t, kv, "k")
	c.nodesOf(callsPerDescription, get)
	expectEqual(c.t, c.nodesOf(9, get), "[1]")
	return kv, get
}

func TestABusyClientCallsTheLeaderOfAKey(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		client := c.connect("node2:1")
		kv := client.KV("t")
		expectEqual(t, c.nodesOf(callsPerDescription-1, getting(t, kv, "k")), "[1 2 3]")
		expectEqual(t, c.descriptions.Load(), 0)
		c.nodesOf(1, getting(t, kv, "k"))
		expectEqual(t, c.nodesOf(3*callsPerDescription, getting(t, kv, "k")), "[1]")
		expectEqual(t, c.descriptions.Load(), 1)

		expectEqual(t, c.nodesOf(9, getting(t, kv, "acme/db")), "[3]")
		pinned := client.KVWith("t", &KVOptions{Partition: &acmePartition})
		expectEqual(t, c.nodesOf(9, getting(t, pinned, "k")), "[3]")
		stale := client.KVWith("t", &KVOptions{StaleOK: true})
		expectEqual(t, c.nodesOf(9, getting(t, stale, "k")), "[1 2 3]")
	})
}

func TestAWriteWithoutAStampTakesNoHint(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		kv, get := c.hinted()
		// These nodes lack Commit.
		put := func() error { return errorIn(kv.Put(patience(t), "k", nil, nil)) }
		expectEqual(t, c.nodesOf(9, put), "[1 2 3]")
		expectEqual(t, c.nodesOf(9, get), "[1]")
	})
}

func TestAHintFollowsAMovedLeader(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		_, get := c.hinted()
		c.leader.Store(2)
		time.Sleep(descriptionInterval)
		c.nodesOf(callsPerDescription, get)
		expectEqual(t, c.nodesOf(9, get), "[2]")
	})
}

// delayed starts a call every 10 ms for three seconds, and returns the waits that were not 0.
func delayed(call func() error) (waits []time.Duration) {
	var mutex sync.Mutex
	var callers sync.WaitGroup
	for range 300 {
		callers.Go(func() {
			began := time.Now()
			must(0, call())
			mutex.Lock()
			defer mutex.Unlock()
			if wait := time.Since(began); wait > 0 {
				waits = append(waits, wait)
			}
		})
		time.Sleep(10 * time.Millisecond)
	}
	callers.Wait()
	return waits
}

// The descriptions keep naming the failed node, as those of a cut-off node would.
func TestAFailedLeaderGetsOnlyItsShareOnceACallHasLeftIt(t *testing.T) {
	for name, fail := range map[string]func(*fakeNode){
		"silent":  (*fakeNode).freeze,
		"cut off": func(n *fakeNode) { n.cut.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			var without []time.Duration
			clusterTest(t, func(t *testing.T, c *fakeCluster) {
				stale := c.connect("node2:1").KVWith("t", &KVOptions{StaleOK: true})
				fail(c.node(1))
				without = delayed(getting(t, stale, "k"))
			})
			clusterTest(t, func(t *testing.T, c *fakeCluster) {
				_, get := c.hinted()
				fail(c.node(1))
				with := delayed(get)
				// 70 calls start before the first one leaves, which precedes an election at 750 ms.
				if len(with) > len(without)+70 || slices.Max(with) >= 750*time.Millisecond {
					t.Errorf("with a hint, the waits were %v, and without one %v", with, without)
				}
			})
		})
	}
}

func TestTheAttemptAfterAHintedOneHasTheUsualTime(t *testing.T) {
	for name, fail := range map[string]func(*fakeNode){
		"silent":  (*fakeNode).freeze,
		"cut off": func(n *fakeNode) { n.cut.Store(true) },
		"slow": func(n *fakeNode) {
			n.keyFailure.Store(new(refusal(codes.DeadlineExceeded, "REQUEST_TIMED_OUT")))
		},
	} {
		t.Run(name, func(t *testing.T) {
			clusterTest(t, func(t *testing.T, c *fakeCluster) {
				var times []string
				_, get := c.hinted(grpc.WithChainUnaryInterceptor(func(
					ctx context.Context, method string, request, answer any, channel *grpc.ClientConn,
					invoke grpc.UnaryInvoker, options ...grpc.CallOption,
				) error {
					if get, ok := request.(*pb.GetKeyRequest); ok {
						deadline, _ := ctx.Deadline()
						times = append(times, fmt.Sprint(get.Timeout.AsDuration(), time.Until(deadline)))
					}
					return invoke(ctx, method, request, answer, channel, options...)
				}))
				times = nil
				fail(c.node(1))
				must(0, get())
				expectEqual(t, fmt.Sprint(times), "[350ms 700ms 2s 3s]")
			})
		})
	}
}

func TestALeaderThatWasSlowOnceGetsItsHintsBackAfterThePause(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		_, get := c.hinted()
		c.node(1).cut.Store(true)
		must(0, get())
		c.node(1).cut.Store(false)
		time.Sleep(hintPause + time.Second)
		expectEqual(t, c.nodesOf(9, get), "[1]")
	})
}

func TestAnImpatientCallerLeavesASilentLeader(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		kv, get := c.hinted()
		c.node(1).freeze()
		ctx, cancel := context.WithTimeout(t.Context(), probeDelay/5)
		defer cancel()
		_, _, err := kv.Get(ctx, "k")
		expectError(t, err, context.DeadlineExceeded)
		expectEqual(t, c.nodesOf(9, get), "[2 3]")
	})
}

func TestOnlyARetriableFailureSuspendsAHint(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		kv, get := c.hinted()
		c.node(1).keyFailure.Store(&denied)
		expectEqual(t, status.Code(get()), codes.PermissionDenied)
		c.node(1).keyFailure.Store(nil)
		expectEqual(t, c.nodesOf(9, get), "[1]")

		// gRPC itself repeats this Get, and must not take the hint again.
		c.node(1).keyFailure.Store(&connectionLost)
		must(0, get())
		expectEqual(t, len(c.keyCalls.take()), 2)
		c.node(1).keyFailure.Store(nil)
		expectEqual(t, c.nodesOf(9, get), "[1 2 3]")
		expectEqual(t, c.nodesOf(9, getting(t, kv, "acme/db")), "[3]")
		time.Sleep(hintPause)
		expectEqual(t, c.nodesOf(9, get), "[1]")
	})
}

func TestACallerThatMayNotDescribeTheTopicGoesWithoutHints(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		var retries seen
		_, get := c.hinted(WithRetryHook(func(err error) { retries.add(err) }))
		c.undescribed.Store(&denied)
		for range hintPause / descriptionInterval {
			time.Sleep(descriptionInterval)
			c.nodesOf(callsPerDescription, get)
			expectEqual(t, c.nodesOf(9, get), "[1 2 3]")
		}
		expectEqual(t, c.descriptions.Load(), 2)
		expectEqual(t, len(c.logs.take())+len(retries.take()), 0)
	})
}

func TestAHintNeedsAConnectionToItsNode(t *testing.T) {
	for name, options := range map[string][]grpc.DialOption{
		"direct": {WithDirect()}, "the other addresses do not answer": nil,
	} {
		t.Run(name, func(t *testing.T) {
			clusterTest(t, func(t *testing.T, c *fakeCluster) {
				// Node 2 is the only way in, like a proxy.
				c.node(1).freeze()
				c.node(3).freeze()
				get, began := getting(t, c.connect("node2:1", options...).KV("t"), "k"), time.Now()
				c.nodesOf(callsPerDescription, get)
				expectEqual(t, c.nodesOf(9, get), "[2]")
				expectEqual(t, c.descriptions.Load(), 1)
				expectEqual(t, time.Since(began), 0)
			})
		})
	}
}

func TestOnlyARepeatableAttemptLeavesACutOffLeaderEarly(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		_, get := c.hinted()
		c.node(1).cut.Store(true)
		began := time.Now()
		must(0, get())
		expectEqual(t, time.Since(began) < time.Second, true)
	})
	synctest.Test(t, func(t *testing.T) {
		kv, calls := keyPuppet(t)
		kv.client.keyLeaders.Store("t",
			&keyLeaders{placed: partitioner{partitions: 1}, byPartition: map[uint32]int32{0: 1}})
		go kv.Get(t.Context(), "k")
		(<-calls).answer("")
		// A scripted node has no id.
		kv.client.nodes.mutex.Lock()
		kv.client.nodes.links[0].node = 1
		kv.client.nodes.mutex.Unlock()
		remove := func() error { return kv.Delete(t.Context(), "k", nil) }
		// The caller may be a tenant until a Commit has succeeded.
		done := inBackground(remove)
		call := <-calls
		expectEqual(t, call.request.(*pb.CommitRequest).Txn.Timeout.AsDuration(), keyAttemptTimeout)
		call.answer(commitDone)
		expectError(t, <-done, nil)
		done = inBackground(remove)
		call = <-calls
		expectEqual(t, call.request.(*pb.CommitRequest).Txn.Timeout.AsDuration(), hintedWait/2)
		call.answer(status.Error(codes.Unimplemented, ""))
		call = <-calls
		expectEqual(t, call.request.(*pb.TxnRequest).Timeout.AsDuration(), defaultTimeout/2)
		call.answer(txnDone)
		expectError(t, <-done, nil)
	})
}
