package quorum

// A cluster in memory, on the clock of synctest.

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
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"
)

// fakeCluster has the nodes 1 to 3 at "nodeN:1". Node 1 leads.
type fakeCluster struct {
	t        *testing.T
	leader   atomic.Int32
	nodes    sync.Map
	leads    chan *leadPuppet
	manys    chan *manyPuppet
	consumes chan *consumePuppet
	// Each call except the probes, as "NODE METHOD".
	calls  seen
	probes atomic.Int32
	// The node of each Get and write of a key, the calls of DescribeTopic, and the error of those.
	keyCalls     seen
	descriptions atomic.Int32
	undescribed  atomic.Pointer[error]
	logs         seen
}

type fakeNode struct {
	scriptedAdmin
	pb.UnimplementedLeadServiceServer
	cluster  *fakeCluster
	id       int32
	answer   atomic.Pointer[pb.DescribeClusterResponse]
	refusal  atomic.Pointer[error]
	server   *grpc.Server
	listener *bufconn.Listener
	// Whether the node is cut off from its peers, and the time of each DescribeCluster.
	cut   atomic.Bool
	delay atomic.Int64
	// The error of each Get and write of a key, or nil.
	keyFailure atomic.Pointer[error]
	// Closed unless the node is frozen.
	awake atomic.Pointer[chan struct{}]
}

func describing(id string, number uint32, directories ...string) *pb.DescribeClusterResponse {
	answer := &pb.DescribeClusterResponse{ClusterId: id, FoundingNumber: unlessZero(number)}
	for i, directory := range directories {
		answer.Nodes = append(answer.Nodes, &pb.DescribeClusterResponse_Node{NodeId: int32(i + 1),
			DirectoryId: directory, Endpoints: []*pb.Endpoint{{Address: fmt.Sprintf("node%d:1", i+1)}}})
	}
	return answer
}

const silenceWarning = "WARN quorum: a node is unresponsive; failing over"

var ours = describing("c", 5, "a", "b", "c")

func clusterTest(t *testing.T, test func(*testing.T, *fakeCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &fakeCluster{t: t, leads: make(chan *leadPuppet, 99), manys: make(chan *manyPuppet, 99),
			consumes: make(chan *consumePuppet, 99)}
		c.leader.Store(1)
		for id := range int32(3) {
			c.start(id+1, ours)
		}
		test(t, c)
	})
}

func (c *fakeCluster) node(id int32) *fakeNode {
	node, _ := c.nodes.Load(fmt.Sprintf("node%d:1", id))
	return node.(*fakeNode)
}

// start replaces the node at its address.
func (c *fakeCluster) start(id int32, answer *pb.DescribeClusterResponse) *fakeNode {
	// Unlike a real node, gRPC's default would close an idle connection for its keepalive pings.
	server := grpc.NewServer(grpc.KeepaliveEnforcementPolicy(
		keepalive.EnforcementPolicy{MinTime: time.Second, PermitWithoutStream: true}))
	n := &fakeNode{cluster: c, id: id, listener: bufconn.Listen(1 << 20), server: server}
	n.answer.Store(answer)
	n.freeze()
	n.thaw()
	name := fmt.Sprint(id)
	if answer.GetFoundingNumber() != 5 {
		name = "foreign"
	}
	pb.RegisterLogServiceServer(n.server, n.log(name))
	pb.RegisterAdminServiceServer(n.server, n)
	pb.RegisterLeadServiceServer(n.server, n)
	pb.RegisterKeyServiceServer(n.server, fakeKeys{node: n})
	pb.RegisterHistoryServiceServer(n.server, fakeKeys{node: n})
	healthpb.RegisterHealthServer(n.server, healthOf(healthpb.HealthCheckResponse_SERVING))
	go func() { _ = n.server.Serve(freezingListener{n.listener, n}) }()
	if old, found := c.nodes.Swap(fmt.Sprintf("node%d:1", id), n); found {
		old.(*fakeNode).server.Stop()
	}
	c.t.Cleanup(func() { n.thaw(); n.server.Stop() })
	return n
}

func (n *fakeNode) log(name string) *scriptedLog {
	c := n.cluster
	log := playing(&seen{}, []any{progressAt(0, 1)})
	tail, judge := log.tail, judging(&seen{}, func(context.Context, *batchEntry) error { return nil })
	log.tail = func(r *pb.TailRequest, stream pb.LogService_TailServer) error {
		c.calls.add(name, "tail")
		return tail(r, stream)
	}
	log.many = func(stream pb.LogService_TailManyServer) error {
		return (&manyPuppet{t: c.t, node: name, stream: stream}).serve(c.manys)
	}
	log.consume = func(stream pb.LogService_ConsumeServer) error {
		return (&consumePuppet{t: c.t, node: name, stream: stream}).serve(c.consumes)
	}
	log.batch = func(ctx context.Context, r *pb.AppendBatchRequest) (*pb.AppendBatchResponse, error) {
		c.calls.add(name, "append")
		leader := c.leader.Load()
		select {
		case <-*c.node(leader).awake.Load():
		case <-time.After(r.Timeout.AsDuration()):
			return nil, nodeError(codes.DeadlineExceeded, "COMMIT_UNKNOWN")
		case <-ctx.Done():
		}
		answer, err := judge.batch(ctx, r)
		answer.Topics[0].Partitions[0].GetCommitted().LeaderId = &leader
		return answer, err
	}
	return log
}

func (n *fakeNode) DescribeCluster(
	ctx context.Context, request *pb.DescribeClusterRequest,
) (*pb.DescribeClusterResponse, error) {
	if request.NoForward {
		n.cluster.probes.Add(1)
	}
	answer := proto.CloneOf(n.answer.Load())
	answer.NodeId, answer.ControllerId = n.id, new(n.cluster.leader.Load())
	if !request.NoForward && !n.cut.Load() {
		answer.NodeId = *answer.ControllerId
	}
	sleep(ctx, time.Duration(n.delay.Load()))
	return answer, orZero(n.refusal.Load())
}

func (n *fakeNode) Lead(stream pb.LeadService_LeadServer) error {
	p := &leadPuppet{t: n.cluster.t, node: fmt.Sprint(n.id), stream: stream}
	return p.serve(n.cluster.leads)
}

func (n *fakeNode) freeze() { n.awake.Store(new(make(chan struct{}))) }

func (n *fakeNode) thaw() {
	select {
	case <-*n.awake.Load():
	default:
		close(*n.awake.Load())
	}
}

// freezingListener's connections stay open while the node is frozen, but carry nothing.
type freezingListener struct {
	net.Listener
	node *fakeNode
}

type freezingConnection struct {
	net.Conn
	node *fakeNode
}

func (l freezingListener) Accept() (net.Conn, error) {
	connection, err := l.Listener.Accept()
	return freezingConnection{connection, l.node}, err
}

func (c freezingConnection) Read(into []byte) (int, error) {
	n, err := c.Conn.Read(into)
	<-*c.node.awake.Load()
	return n, err
}

func (c freezingConnection) Write(bytes []byte) (int, error) {
	<-*c.node.awake.Load()
	return c.Conn.Write(bytes)
}

// logTo notes "LEVEL MESSAGE" for each record of the level or above.
func logTo(logs *seen, level slog.Level) grpc.DialOption {
	return WithLogger(slog.New(notingHandler{slog.DiscardHandler, logs, level}))
}

type notingHandler struct {
	slog.Handler
	logs  *seen
	level slog.Level
}

func (h notingHandler) Enabled(_ context.Context, level slog.Level) bool { return level >= h.level }

func (h notingHandler) Handle(_ context.Context, record slog.Record) error {
	h.logs.add(record.Level, record.Message)
	return nil
}

func (c *fakeCluster) connect(nodes string, options ...grpc.DialOption) *Client {
	client := must(Connect(patience(c.t), nodes, append([]grpc.DialOption{
		logTo(&c.logs, slog.LevelWarn),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			node, _ := c.nodes.Load(address)
			return node.(*fakeNode).listener.DialContext(ctx)
		})}, options...)...))
	c.t.Cleanup(func() { client.Close() })
	synctest.Wait()
	return client
}

// take returns the texts so far, and forgets them.
func (s *seen) take() []string {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	defer func() { s.texts = nil }()
	return s.texts
}

// put returns the time of one append.
func put(t *testing.T, w *Writer) time.Duration {
	began := time.Now()
	must(w.Append(patience(t), value("v")))
	return time.Since(began)
}
