package quorum

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
)

// A node that is cut off from its peers answers probes, and holds each attempt for its whole time.
func TestARetryAvoidsTheNodeThatHasFailed(t *testing.T) {
	for name, call := range map[string]func(*testing.T, *Client){
		"append": func(t *testing.T, c *Client) { put(t, writerFor(t, c, false, nil)) },
		"get":    func(t *testing.T, c *Client) { must(c.Get(patience(t), "t", "k", nil)) },
		"unary": func(t *testing.T, c *Client) {
			_, _ = invoke(patience(t), c, c.log.Get, &pb.GetRequest{})
		},
	} {
		t.Run(name, timeless(func(t *testing.T) {
			const failures = 6
			var client *Client
			var attempts, last atomic.Int32
			n, nodes := network{}, describing("", 0, "", "", "").Nodes
			nodes[0].Endpoints[0].Address = "first:1"
			for _, node := range nodes {
				answer := func() error {
					if last.Swap(node.NodeId) == node.NodeId {
						t.Errorf("node %d has got two attempts in a row", node.NodeId)
					}
					// Other calls bring the turn back to this node.
					for range len(nodes) - 1 {
						must(client.DescribeTopic(t.Context(), "t"))
					}
					if attempts.Add(1) > failures {
						return nil
					}
					return refusal(codes.Unavailable, "LEADER_NOT_AVAILABLE")
				}
				log := judging(&seen{}, func(context.Context, *batchEntry) error {
					return answer()
				})
				log.get = func(*pb.GetRequest) (*pb.GetResponse, error) {
					return &pb.GetResponse{}, answer()
				}
				n.serve(t, node.Endpoints[0].Address, plainServer(log, nodes...))
			}
			client = n.connect(t, logTo(&seen{}, slog.LevelWarn))
			synctest.Wait()
			if call(t, client); attempts.Load() != failures+1 {
				t.Errorf("got %d attempts", attempts.Load())
			}
		}))
	}
}

func TestRetryNeverStoresAWriteTwice(t *testing.T) {
	for stamp, want := range map[*pb.ProducerStamp]error{nil: lostLeader, {}: nil} {
		synctest.Test(t, func(t *testing.T) {
			answers := []error{throttled, lostLeader, nil}
			log := &scriptedLog{}
			log.append = func(context.Context, *pb.AppendRequest) (*pb.AppendResponse, error) {
				defer func() { answers = answers[1:] }()
				return &pb.AppendResponse{}, answers[0]
			}
			_, err := Retry(patience(t), scripted(t, log).log.Append, &pb.AppendRequest{Producer: stamp})
			expectError(t, err, want)
		})
	}
	synctest.Test(t, func(t *testing.T) {
		kv, calls := keyPuppet(t)
		done := inBackground(func() error {
			return errorIn(Retry(t.Context(), kv.client.Keys().Txn, &pb.TxnRequest{}))
		})
		(<-calls).answer(throttled)
		(<-calls).answer(lostLeader)
		expectError(t, <-done, lostLeader)
	})
}
