package quorum

// Slow links, on the clock of synctest.

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"
)

const (
	mebibyte = 1 << 20
	// The messages of each backlog.
	backlog = 3
)

// slowLink leads to its nodes at one rate for all connections. Each connection queues a mebibyte.
type slowLink struct {
	byteTime time.Duration
	bytes    atomic.Int64
	mutex    sync.Mutex
	freeAt   time.Time
	nodes    network
}

type slowConnection struct {
	net.Conn
	link *slowLink
}

func (c slowConnection) Read(into []byte) (int, error) {
	n, err := c.Conn.Read(into[:min(len(into), 1500)])
	l := c.link
	l.bytes.Add(int64(n))
	l.mutex.Lock()
	l.freeAt = time.Now().Add(max(0, time.Until(l.freeAt)) + time.Duration(n)*l.byteTime)
	pause := time.Until(l.freeAt)
	l.mutex.Unlock()
	time.Sleep(pause)
	return n, err
}

type slowListener struct {
	net.Listener
	link *slowLink
}

func (l slowListener) Accept() (net.Conn, error) {
	connection, err := l.Listener.Accept()
	return slowConnection{connection, l.link}, err
}

// slowTest runs with one node, and with three, among which a busy one looks silent. The link must
// carry the data at most twice.
func slowTest(
	t *testing.T, kbit, data int, log func() *scriptedLog, test func(context.Context, *Client),
) {
	for _, count := range []int{1, 3} {
		t.Run(fmt.Sprint(count, " nodes"), timeless(func(t *testing.T) {
			l := &slowLink{byteTime: 8 * time.Millisecond / time.Duration(kbit), nodes: network{}}
			nodes := describing("", 0, make([]string, count)...).Nodes
			for _, node := range nodes {
				server, listener := plainServer(log(), nodes...), bufconn.Listen(mebibyte)
				l.nodes[node.Endpoints[0].Address] = listener
				go func() { _ = server.Serve(slowListener{listener, l}) }()
				t.Cleanup(server.Stop)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			client := must(Connect(ctx, "node1:1", logTo(&seen{}, slog.LevelError),
				grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
					connection, err := l.nodes[address].DialContext(ctx)
					return slowConnection{connection, l}, err
				})))
			time.Sleep(time.Second)
			test(ctx, client)
			client.Close()
			if got := l.bytes.Load(); got > 2*int64(data) {
				t.Errorf("the link has carried %d bytes for %d", got, data)
			}
			// The goroutines of the connections may still sleep.
			time.Sleep(time.Minute)
		}))
	}
}

// backlogFrom returns a progress, and a large record for each offset up to the end.
func backlogFrom(offset, end int64) []*pb.TailResponse {
	messages := []*pb.TailResponse{progressAt(offset, 1)}
	messages[0].GetProgress().HighWatermark = &end
	for ; offset < end; offset++ {
		message := recordAt(offset, "k", string(make([]byte, mebibyte-1000)))
		message.GetRecords().HighWatermark = &end
		messages = append(messages, message)
	}
	return messages
}

func logWithBacklog(end int64) func() *scriptedLog {
	tail := func(r *pb.TailRequest, stream pb.LogService_TailServer) error {
		for _, message := range backlogFrom(r.GetOffset(), end) {
			_ = stream.Send(message)
		}
		<-stream.Context().Done()
		return nil
	}
	many := func(stream pb.LogService_TailManyServer) error {
		_ = stream.Send(&pb.TailManyResponse{Progress: &pb.TailManyResponse_Progress{}})
		for {
			request, err := stream.Recv()
			if err != nil {
				return err
			}
			for _, add := range request.Add {
				// The progress arrives only with the first record.
				messages := backlogFrom(add.Tail.GetOffset(), end)
				_ = stream.Send(entries(add, messages[0], messages[1]))
				for _, message := range messages[2:] {
					_ = stream.Send(entries(add, message))
				}
			}
		}
	}
	return func() *scriptedLog { return &scriptedLog{tail: tail, many: many, end: end} }
}

func TestATableLoadsOnASlowLink(t *testing.T) {
	slowTest(t, 500, backlog*mebibyte, logWithBacklog(backlog), func(ctx context.Context, c *Client) {
		must(c.Table(ctx, "t", 0, nil))
	})
}

func TestTailsShareASlowLink(t *testing.T) {
	const tails = 32
	slowTest(t, 5000, tails*mebibyte, logWithBacklog(1), func(ctx context.Context, c *Client) {
		var readers sync.WaitGroup
		for partition := range uint32(tails) {
			readers.Go(func() { must(0, firstError(c.Tail(ctx, "t", partition, nil))) })
		}
		readers.Wait()
	})
}

func TestTailManyCatchesUpOnASlowLink(t *testing.T) {
	slowTest(t, 500, backlog*mebibyte, logWithBacklog(backlog), func(ctx context.Context, c *Client) {
		tails := c.TailMany()
		tails.Add("t", 0, nil)
		for entry, err := range tails.All(ctx) {
			if must(entry, err).Offset == backlog-1 {
				break
			}
		}
	})
}

func TestFollowCatchesUpOnASlowLink(t *testing.T) {
	slowTest(t, 500, backlog*mebibyte, logWithBacklog(backlog), func(ctx context.Context, c *Client) {
		visit := func(at int64, _ *pb.Record) bool { return at < backlog-1 }
		must(0, Follow(ctx, c.log, "t", 0, 0, visit))
	})
}

func TestLargeAppendsCommitOnASlowLink(t *testing.T) {
	log := func() *scriptedLog {
		return judging(&seen{}, func(context.Context, *batchEntry) error { return nil })
	}
	slowTest(t, 500, backlog*mebibyte, log, func(ctx context.Context, c *Client) {
		producer := must(c.Producer(ctx, "t", &ProducerOptions{Timeout: time.Minute}))
		for range backlog {
			must(producer.Append(ctx, Record{Value: make([]byte, mebibyte)}))
		}
	})
}

func TestAGetOfALargeValueNeedsThreeAttemptsAtMost(t *testing.T) {
	log := func() *scriptedLog {
		value := &pb.TextRecord_BinaryValue{BinaryValue: make([]byte, mebibyte)}
		return &scriptedLog{get: func(*pb.GetRequest) (*pb.GetResponse, error) {
			return &pb.GetResponse{Record: &pb.TextRecord{ValueKind: value}}, nil
		}}
	}
	// The link may carry twice this.
	slowTest(t, 500, 16*mebibyte/10, log, func(ctx context.Context, c *Client) {
		must(c.Get(ctx, "t", "k", nil))
	})
}

func TestALargeAppendEndsWithItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := judging(&seen{}, func(ctx context.Context, _ *batchEntry) error {
			<-ctx.Done()
			return nil
		})
		w, began := writerFor(t, scripted(t, log), false, nil), time.Now()
		_, err := w.Append(patience(t), Record{Value: make([]byte, mebibyte)})
		if expectError(t, err, ErrUnknown); time.Since(began) != defaultTimeout+2*time.Second {
			t.Errorf("it took %v", time.Since(began))
		}
	})
}

func TestALimitDoublesUntilTheStreamHasCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var waits seen
		log := playing(&seen{}, []any{}, []any{}, []any{progressAt(0, 1)}, []any{recordAt(0, "k", "")})
		last := time.Now()
		client := network{}.serve(t, "first:1", plainServer(log)).connect(t, WithRetryHook(func(error) {
			waits.add(time.Since(last).Truncate(time.Second))
			last = time.Now()
		}))
		must(0, firstError(client.Tail(patience(t), "t", 0, nil)))
		waits.expect(t, "15s", "30s", "15s")
	})
}

func TestATransferLeavesAFrozenNodeAtOnceAndAgainAfterItHasCaughtUp(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		tails := c.connect("node1:1").TailMany()
		tails.Add("t", 0, nil)
		go func() {
			for range tails.All(t.Context()) {
			}
		}()
		for _, step := range []struct {
			watermarks []int64
			leaves     bool
		}{{[]int64{9}, true}, {[]int64{0, 9}, true}, {[]int64{9}, false}} {
			stream := <-c.manys
			add := added(stream)[0]
			for _, watermark := range step.watermarks {
				stream.send(entries(add, backlogFrom(0, watermark)[0]))
			}
			node := c.node(int32(stream.node[0] - '0'))
			node.freeze()
			time.Sleep(manyHeartbeat + 2*time.Second)
			if left := len(c.manys) > 0; left != step.leaves {
				t.Fatalf("after %v: left is %t", step.watermarks, left)
			}
			// An answer to the first probe would raise the node's limit.
			time.Sleep(3500 * time.Millisecond)
			node.thaw()
			time.Sleep(time.Second)
		}
	})
}
