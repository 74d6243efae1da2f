package quorum

// Keys and changes of topics on a fakeCluster with a frozen or a cut node.

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

type fakeKeys struct {
	pb.UnimplementedKeyServiceServer
	pb.UnimplementedHistoryServiceServer
	node *fakeNode
}

// forward fails after the request's timeout if the node is cut off from its peers.
func (n *fakeNode) forward(ctx context.Context, timeout time.Duration) error {
	if !n.cut.Load() {
		return nil
	}
	n.cluster.calls.add("held")
	sleep(ctx, cmp.Or(timeout, defaultTimeout))
	return refusal(codes.Unavailable, "LEADER_NOT_AVAILABLE")
}

func (n *fakeNode) DeleteTopic(
	ctx context.Context, r *pb.DeleteTopicRequest,
) (*pb.DeleteTopicResponse, error) {
	return &pb.DeleteTopicResponse{}, n.forward(ctx, r.Timeout.AsDuration())
}

func (k fakeKeys) Get(ctx context.Context, r *pb.GetKeyRequest) (*pb.GetKeyResponse, error) {
	return &pb.GetKeyResponse{}, k.node.serveKey(ctx, r.Timeout.AsDuration())
}

func (k fakeKeys) History(ctx context.Context, r *pb.HistoryRequest) (*pb.HistoryResponse, error) {
	return &pb.HistoryResponse{}, k.node.forward(ctx, r.Timeout.AsDuration())
}

func (k fakeKeys) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	return parse[pb.TxnResponse](txnDone), k.node.serveKey(ctx, r.Timeout.AsDuration())
}

func (k fakeKeys) Lock(ctx context.Context, _ *pb.LockRequest) (*pb.LockResponse, error) {
	return parse[pb.LockResponse](lockHeld), k.node.serveKey(ctx, 0)
}

// Watch has one key, which is the node's id.
func (k fakeKeys) Watch(r *pb.WatchRequest, stream pb.KeyService_WatchServer) error {
	err := stream.Send(parse[pb.WatchResponse](
		fmt.Sprintf(`reset: true entries {key: "%d" version: "v"} synced: true`, k.node.id)))
	for sleep(stream.Context(), cmp.Or(r.ProgressInterval.AsDuration(), defaultProgressInterval)) {
		err = stream.Send(&pb.WatchResponse{})
	}
	return err
}

// balancing leads each connection to the next of these nodes.
func (c *fakeCluster) balancing(handshake time.Duration, nodes ...int32) *Client {
	var turn atomic.Int32
	return c.connect("any:1", WithDirect(),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			node := nodes[int(turn.Add(1)-1)%len(nodes)]
			c.calls.add("dial")
			sleep(ctx, handshake)
			return c.node(node).listener.DialContext(ctx)
		}))
}

// faultTest lets node 1 fail in each way, with all addresses and behind one.
func faultTest(t *testing.T, test func(*testing.T, *Client, func())) {
	for _, name := range []string{"all frozen", "all cut", "one frozen", "one cut"} {
		t.Run(name, func(t *testing.T) {
			clusterTest(t, func(t *testing.T, c *fakeCluster) {
				client, fault := c.connect("node1:1"), c.node(1).freeze
				if strings.HasPrefix(name, "one") {
					client = c.balancing(0, 1, 1, 2)
				}
				if strings.HasSuffix(name, "cut") {
					fault = func() { c.node(1).cut.Store(true); c.leader.Store(2) }
				}
				test(t, client, fault)
			})
		})
	}
}

func TestReadsOfKeysGoAroundAFailedNode(t *testing.T) {
	for _, get := range []func(context.Context, *Client) error{
		func(ctx context.Context, c *Client) error {
			return errorIn(c.Keys().Get(ctx, &pb.GetKeyRequest{}))
		},
		func(ctx context.Context, c *Client) error {
			return errorIn(c.History().History(ctx, &pb.HistoryRequest{}))
		},
		func(ctx context.Context, c *Client) error { _, _, err := c.KV("t").Get(ctx, "k"); return err },
	} {
		faultTest(t, func(t *testing.T, client *Client, fault func()) {
			fault()
			ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
			defer cancel()
			for range 30 {
				expectError(t, get(ctx, client), nil)
			}
			for range 3 {
				expectError(t, errorIn(client.Keys().Txn(ctx, &pb.TxnRequest{})), nil)
			}
		})
	}
}

func TestALockOutlastsAFailedNode(t *testing.T) {
	faultTest(t, func(t *testing.T, client *Client, fault func()) {
		expectError(t, client.KV("t").Lock(t.Context(), "k", nil, func(context.Context, *Lock) error {
			fault()
			time.Sleep(3 * avoidanceTime)
			return nil
		}), nil)
	})
}

func TestWatchesLeaveAFrozenNodeBehindOneAddress(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		var steps seen
		watchSteps(t.Context(), c.balancing(0, 1, 1, 2).KV("t"), &steps)
		stream := must(c.balancing(0, 1, 2).Keys().Watch(t.Context(), &pb.WatchRequest{}))
		must(stream.Recv())
		done := inBackground(func() error { return errorIn(stream.Recv()) })
		time.Sleep(time.Millisecond)
		c.node(1).freeze()
		time.Sleep(5 * time.Second)
		steps.expect(t, "[1] [1]", "[2] [1 2]")
		expectEqual(t, (<-done).Error(),
			status.Error(codes.Unavailable, "any:1: the node is unresponsive").Error())
	})
}

func TestConnectPassesAFrozenNodeBehindOneAddress(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		c.node(1).freeze()
		began := time.Now()
		c.balancing(0, 1, 1, 2)
		expectEqual(t, time.Since(began), 2*spareDelay)
	})
}

func TestSlowHandshakesAndChecksFinish(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		c.node(1).delay.Store(int64(attemptTimeout + time.Second))
		c.balancing(3*time.Second, 1)
		c.calls.expect(t, slices.Repeat([]string{"dial"}, 1+sparesMax)...)
	})
}

func TestAChangeOfATopicAvoidsACutNode(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		c.node(2).cut.Store(true)
		client := c.connect("node2:1")
		for range 6 {
			expectError(t, client.DeleteTopic(t.Context(), "t"), nil)
		}
		c.calls.expect(t)
	})
}
