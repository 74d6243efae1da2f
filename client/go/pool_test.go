package quorum

// The choice of a node, on a fakeCluster.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

func TestOnlyAnswersOfTheFirstClusterAreAdmitted(t *testing.T) {
	type answer = *pb.DescribeClusterResponse
	for i, c := range []struct {
		first, second answer
		want          error
	}{
		{ours, describing("c", 5, "x"), nil},
		{ours, describing("d", 5, "a"), errOtherCluster},
		{ours, describing("c", 6, "a"), errOtherCluster},
		{ours, describing("c", 0, "a"), errOtherCluster},
		{ours, describing("c", 0), errNoMetadata},
		{describing("c", 0, "a", "b"), describing("c", 0, "x", "b"), nil},
		{describing("c", 0, "a", "b"), describing("c", 0, "b", "a"), errOtherCluster},
		{describing("c", 0, "a"), describing("c", 6, "x"), errOtherCluster},
		{describing("c", 0, "a"), describing("c", 0), errNoMetadata},
		{describing("c", 0), ours, nil},
	} {
		var identity clusterIdentity
		must(0, identity.admit(c.first))
		if err := identity.admit(c.second); !errors.Is(err, c.want) {
			t.Errorf("case %d: got %v, want %v", i, err, c.want)
		}
		if c.want != nil && identity.admit(c.first) != nil {
			t.Errorf("case %d: a refused answer has changed the identity", i)
		}
	}
}

// The given address is a tunnel, and the address that the leader advertises leads elsewhere.
func TestALearntAddressOfAnotherClusterGetsNoCall(t *testing.T) {
	for _, options := range [][]grpc.DialOption{nil, {grpc.WithDefaultServiceConfig(ServiceConfig)}} {
		for _, id := range []string{"c", "other"} {
			clusterTest(t, func(t *testing.T, c *fakeCluster) {
				c.start(1, describing(id, 6, "a", "b", "c"))
				client := c.connect("node2:1", options...)
				w, stub := writerFor(t, client, false, nil), pb.NewLogServiceClient(client.Conn())
				for range 10 {
					put(t, w)
					stream := must(stub.Tail(t.Context(), &pb.TailRequest{}))
					must(stream.Recv())
				}
				calls := c.calls.take()
				if len(calls) != 20 || strings.Contains(fmt.Sprint(calls), "foreign") {
					t.Errorf("got %q", calls)
				}
				c.logs.expect(t, "WARN quorum: ignoring an address")
			})
		}
	}
}

func TestAProgramCanKeepItsOwnServiceConfig(t *testing.T) {
	// Without a policy, gRPC stays with the first address that works.
	own := grpc.WithDefaultServiceConfig(
		`{"methodConfig": [{"name": [{"service": "quorum.v1.LogService"}], "timeout": "7s"}]}`)
	for _, options := range [][]grpc.DialOption{{own}, {own, grpc.WithDisableServiceConfig()}} {
		clusterTest(t, func(t *testing.T, c *fakeCluster) {
			client := c.connect("node2:1", options...)
			w := writerFor(t, client, false, nil)
			put(t, w)
			put(t, w)
			if calls := c.calls.take(); !slices.Equal(calls, []string{"2 append", "2 append"}) {
				t.Errorf("got %q", calls)
			}
			method := client.Conn().GetMethodConfig(pb.LogService_Read_FullMethodName)
			if timeout := orZero(method.Timeout); timeout != 7*time.Second {
				t.Errorf("the timeout is %v", timeout)
			}
			c.node(2).server.Stop()
			put(t, w)
			if calls := c.calls.take(); len(calls) != 1 || calls[0] == "2 append" {
				t.Errorf("got %q after the given node has stopped", calls)
			}
		})
	}
}

func TestAnOwnServiceConfigGetsALearntNodeThatStartsLater(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		c.node(1).server.Stop()
		c.node(3).server.Stop()
		client := c.connect("node2:1", grpc.WithDefaultServiceConfig(ServiceConfig))
		w := writerFor(t, client, false, nil)
		c.node(2).server.Stop()
		c.start(1, ours)
		put(t, w)
		c.calls.expect(t, "1 append")
	})
}

func TestEachNewConnectionIsChecked(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		client := c.connect("node1:1")
		w := writerFor(t, client, false, nil)
		c.start(1, describing("c", 6, "a"))
		time.Sleep(3 * time.Second)
		put(t, w)
		put(t, w)
		if calls := c.calls.take(); slices.Contains(calls, "foreign append") {
			t.Errorf("got %q", calls)
		}
		c.node(2).server.Stop()
		c.node(3).server.Stop()
		time.Sleep(time.Second)
		_, err := w.Append(t.Context(), value("v"))
		expectError(t, err, ErrRefused, reasonError(otherCluster))
		_, err = pb.NewLogServiceClient(client.Conn()).Read(t.Context(), &pb.ReadRequest{})
		if status.Code(err) != codes.FailedPrecondition || Reason(err) != otherCluster {
			t.Errorf("got %v", err)
		}
		c.calls.expect(t)
	})
}

func TestANodeThatCannotTellItsClusterIsAskedAgain(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		w := writerFor(t, c.connect("node1:1", WithDirect()), false, nil)
		node := c.start(1, describing("c", 0))
		synctest.Wait()
		pending := w.Send(t.Context(), value("v"))
		time.Sleep(10 * time.Second)
		c.calls.expect(t)
		node.answer.Store(ours)
		must(pending.Wait(t.Context()))
	})
}

func TestARefusedCheckReachesTheCaller(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		w := writerFor(t, c.connect("node1:1", WithDirect()), false, nil)
		// The client then waits for its backoff, and cannot connect before the refusal is set.
		c.node(1).server.Stop()
		synctest.Wait()
		c.start(1, ours).refusal.Store(&denied)
		time.Sleep(3 * time.Second)
		_, err := w.Append(t.Context(), value("v"))
		expectError(t, err, ErrRefused, ErrAccessDenied)
	})
}

func TestAppendsGoToTheLeaderIfItIsConnected(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		w := writerFor(t, c.connect("node1:1"), false, nil)
		for _, leader := range []int32{2, 3, 1} {
			c.leader.Store(leader)
			put(t, w)
			c.calls.take()
			put(t, w)
			put(t, w)
			c.calls.expect(t, slices.Repeat([]string{fmt.Sprint(leader, " append")}, 2)...)
		}
		c.node(1).server.Stop()
		time.Sleep(time.Second)
		if took := put(t, w) + put(t, w); took != 0 {
			t.Errorf("a leader that only the other nodes reach has cost %v", took)
		}
	})
}

func TestTheFirstSilentStreamMovesAllStreams(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		// Only node 1 is up when the streams begin.
		c.node(2).server.Stop()
		c.node(3).server.Stop()
		client := c.connect("node1:1")
		w := writerFor(t, client, false, nil)
		must(client.Table(t.Context(), "t", 0, nil))
		go client.Lead(t.Context(), "t", func(context.Context, *Shard) error { return nil })
		lead := <-c.leads
		lead.say(`joined {timeout {seconds: 600} heartbeat_interval {seconds: 60}}`)
		lead.say(`standby {add: 1}`)
		<-c.manys
		put(t, w)
		c.start(2, ours)
		time.Sleep(3 * time.Second)
		c.calls.take()

		c.node(1).freeze()
		c.leader.Store(2)
		if took := put(t, w); took > probeDelay+probeTimeout+backoffFirst {
			t.Errorf("the append took %v", took)
		}
		time.Sleep(backoffFirst)
		synctest.Wait()
		calls := c.calls.take()
		if slices.Sort(calls); fmt.Sprint(calls) != "[2 append 2 tail]" {
			t.Errorf("got %q", calls)
		}
		if len(c.manys) != 1 || len(c.leads) != 1 || (<-c.manys).node+(<-c.leads).node != "22" {
			t.Fatal("the member's streams have not moved")
		}
		if logs := c.logs.take(); !slices.Contains(logs, silenceWarning) {
			t.Errorf("got %q", logs)
		}

		c.node(1).thaw()
		if lead.closed() {
			t.Error("the member has closed its old stream before it has joined")
		}
		c.leader.Store(1)
		put(t, w)
		c.calls.take()
		put(t, w)
		c.calls.expect(t, "1 append")
	})
}

// rejoining returns the first join after the member's stream has fallen silent.
func (c *fakeCluster) rejoining() (*leadPuppet, *pb.LeadRequest_Join) {
	go c.connect("node1:1").Lead(c.t.Context(), "t", idle)
	lead, join := c.nextJoin()
	if lead.say(`joined {timeout {seconds: 9} heartbeat_interval {seconds: 1}}`); join.NoForward {
		c.t.Error("the first join has no_forward")
	}
	return c.nextJoin()
}

func (c *fakeCluster) nextJoin() (*leadPuppet, *pb.LeadRequest_Join) {
	lead := <-c.leads
	return lead, (<-lead.requests).GetJoin()
}

func TestAfterASilentStreamOnlyANodeThatNamesALeaderRelays(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		cut, first := c.rejoining()
		cut.end(refusal(codes.Unavailable, "LEADER_NOT_AVAILABLE"))
		healthy, second := c.nextJoin()
		if !first.NoForward || !second.NoForward || healthy.node == cut.node {
			t.Fatalf("node %s got %v, and node %s got %v", cut.node, first, healthy.node, second)
		}
		began := time.Now()
		healthy.end(refusal(codes.Unavailable, "NOT_LEADER", "leader_id", "9"))
		relay, third := c.nextJoin()
		if third.NoForward || relay.node != healthy.node || time.Since(began) > 0 {
			t.Errorf("node %s got %v after %v", relay.node, third, time.Since(began))
		}
	})
}

// A node without a replica may learn the leader only by forwarding.
func TestNoForwardEndsAfterAThirdOfTheTimeout(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		lead, join := c.rejoining()
		began := time.Now()
		for ; join.NoForward && time.Since(began) < time.Minute; lead, join = c.nextJoin() {
			lead.end(refusal(codes.Unavailable, "LEADER_NOT_AVAILABLE"))
		}
		if took := time.Since(began); took < 3*time.Second || took > 4*time.Second {
			t.Errorf("got %v after %v", join, took)
		}
	})
}

func TestAWaitForATableProbesItsNode(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		client := c.connect("node1:1")
		table := must(client.Table(t.Context(), "t", 0, nil))
		synctest.Wait()
		first := c.calls.take()[0]
		c.node(int32(first[0] - '0')).freeze()
		// Its heartbeat alone would need a second longer.
		ctx, cancel := context.WithTimeout(t.Context(), probeDelay+probeTimeout+2*backoffFirst)
		defer cancel()
		_ = table.WaitFor(ctx, Committed{Topic: "t", Next: Position{Offset: 9}})
		if calls := c.calls.take(); len(calls) != 1 || calls[0] == first {
			t.Errorf("got %q after %q", calls, first)
		}
	})
}

func TestAttemptsAreShortWhileTheLeaderIsSilent(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		w := writerFor(t, c.connect("node1:1"), false, nil)
		put(t, w)
		c.node(1).freeze()
		const election = 2200 * time.Millisecond
		time.AfterFunc(election, func() { c.leader.Store(2) })
		if took := put(t, w); took > election+700*time.Millisecond {
			t.Errorf("the append took %v", took)
		}
	})
}

func TestANodeIsNotLeftIfNoOtherAnswers(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		w := writerFor(t, c.connect("node1:1"), false, nil)
		put(t, w)
		c.calls.take()
		for id := range int32(3) {
			c.node(id + 1).freeze()
			time.AfterFunc(time.Duration(3+id)*time.Second, c.node(id+1).thaw)
		}
		put(t, w)
		c.calls.expect(t, "1 append")
	})
}

func TestASlowLinkIsLeftOnlyOnce(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		w := writerFor(t, c.connect("node1:1"), false, nil)
		for range 3 {
			put(t, w)
			c.node(1).freeze()
			time.AfterFunc(2*time.Second, c.node(1).thaw)
			put(t, w)
			time.Sleep(time.Second)
		}
		c.logs.expect(t, silenceWarning)
	})
}

func TestAnIdleClientSendsNoProbes(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		put(t, writerFor(t, c.connect("node1:1"), false, nil))
		time.Sleep(time.Minute)
		if probes := c.probes.Load(); probes != 3 {
			t.Errorf("three connections took %d probes", probes)
		}
	})
}

// gRPC closes the balancer of a channel without calls, and builds a new one for the next call.
func TestAClientWakesFromIdleness(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		w := writerFor(t, c.connect("node1:1", WithDirect()), false, nil)
		time.Sleep(2 * time.Hour)
		put(t, w)
		if probes := c.probes.Load(); probes != 2 {
			t.Errorf("got %d checks", probes)
		}
	})
}

func TestAnOutageIsLogged(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		c.connect("node1:1", WithDirect())
		c.node(1).server.Stop()
		time.Sleep(time.Minute)
		c.logs.expect(t, "WARN quorum: no node can be reached")
	})
	synctest.Test(t, func(t *testing.T) {
		var logs seen
		var attempts atomic.Int32
		server := plainServer(judging(&seen{}, func(context.Context, *batchEntry) error {
			if attempts.Add(1) <= 7 {
				return throttled
			}
			return nil
		}))
		client := network{}.serve(t, "first:1", server).connect(t, logTo(&logs, slog.LevelDebug))
		put(t, writerFor(t, client, false, nil))
		retries := slices.Repeat([]string{"DEBUG quorum: retrying"}, 7)
		logs.expect(t, slices.Insert(retries, 5, "WARN quorum: still retrying")...)
	})
}

func TestTheAuthorityNamesTheNode(t *testing.T) {
	var authorities seen
	address := serve(t, plainServer(&scriptedLog{
		append: func(ctx context.Context, _ *pb.AppendRequest) (*pb.AppendResponse, error) {
			authorities.add(metadata.ValueFromIncomingContext(ctx, ":authority")[0])
			return &pb.AppendResponse{}, nil
		}}))
	client := must(Connect(patience(t), address))
	defer client.Close()
	must(pb.NewLogServiceClient(client.Conn()).Append(patience(t), &pb.AppendRequest{}))
	must(dialStub(t, address).Append(patience(t), &pb.AppendRequest{}))
	authorities.expect(t, address, address)
}
