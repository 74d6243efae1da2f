package quorum

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
)

// scriptedLog is a node whose answers a test writes.
type scriptedLog struct {
	pb.UnimplementedLogServiceServer
	append  func(context.Context, *pb.AppendRequest) (*pb.AppendResponse, error)
	tail    func(*pb.TailRequest, pb.LogService_TailServer) error
	batch   func(context.Context, *pb.AppendBatchRequest) (*pb.AppendBatchResponse, error)
	many    func(pb.LogService_TailManyServer) error
	consume func(pb.LogService_ConsumeServer) error
	get     func(*pb.GetRequest) (*pb.GetResponse, error)
	// The high watermark.
	end       int64
	producers atomic.Int64
}

func (s *scriptedLog) InitProducer(
	context.Context, *pb.InitProducerRequest,
) (*pb.InitProducerResponse, error) {
	return &pb.InitProducerResponse{
		ProducerId: new(s.producers.Add(1)), ProducerEpoch: new(int32(0))}, nil
}

func (s *scriptedLog) AppendBatch(
	ctx context.Context, request *pb.AppendBatchRequest,
) (*pb.AppendBatchResponse, error) {
	return s.batch(ctx, request)
}

func (s *scriptedLog) AppendStream(stream pb.LogService_AppendStreamServer) error {
	for {
		request, err := stream.Recv()
		if err != nil {
			return err
		}
		answer, err := s.batch(stream.Context(), request)
		if err != nil {
			return err
		}
		_ = stream.Send(answer)
	}
}

func (s *scriptedLog) ListOffsets(
	context.Context, *pb.ListOffsetsRequest,
) (*pb.ListOffsetsResponse, error) {
	return &pb.ListOffsetsResponse{Topics: []*pb.ListOffsetsResponse_Topic{{
		Partitions: []*pb.ListOffsetsResponse_Partition{{LatestOffset: &s.end}}}}}, nil
}

// scriptedAdmin knows every topic, with 100 partitions.
type scriptedAdmin struct {
	pb.UnimplementedAdminServiceServer
	nodes []*pb.DescribeClusterResponse_Node
}

func (s scriptedAdmin) DescribeCluster(
	context.Context, *pb.DescribeClusterRequest,
) (*pb.DescribeClusterResponse, error) {
	return &pb.DescribeClusterResponse{ClusterId: "scripted", Nodes: s.nodes}, nil
}

func (scriptedAdmin) DescribeTopic(
	context.Context, *pb.DescribeTopicRequest,
) (*pb.DescribeTopicResponse, error) {
	return &pb.DescribeTopicResponse{Topic: &pb.TopicDescription{TopicId: 7, PartitionCount: 100}}, nil
}

func plainServer(log *scriptedLog, nodes ...*pb.DescribeClusterResponse_Node) *grpc.Server {
	return withPlainServices(grpc.NewServer(), log, nodes...)
}

func withPlainServices(
	server *grpc.Server, log *scriptedLog, nodes ...*pb.DescribeClusterResponse_Node,
) *grpc.Server {
	pb.RegisterLogServiceServer(server, log)
	pb.RegisterAdminServiceServer(server, scriptedAdmin{nodes: nodes})
	healthpb.RegisterHealthServer(server, healthOf(healthpb.HealthCheckResponse_SERVING))
	return server
}

// network connects clients to servers in memory, so that a test can run on the clock of synctest.
type network map[string]*bufconn.Listener

func (n network) serve(t *testing.T, address string, server *grpc.Server) network {
	listener := bufconn.Listen(1 << 20)
	n[address] = listener
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return n
}

// connect knows only the address "first:1".
func (n network) connect(t *testing.T, options ...grpc.DialOption) *Client {
	dialer := grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		return n[address].DialContext(ctx)
	})
	client := must(Connect(patience(t), "first:1", append(options, dialer)...))
	t.Cleanup(func() { client.Close() })
	return client
}

func scripted(t *testing.T, log *scriptedLog) *Client {
	return network{}.serve(t, "first:1", plainServer(log)).connect(t)
}

// expectError checks that the error matches all the targets, and not both outcomes.
func expectError(t *testing.T, err error, targets ...error) {
	t.Helper()
	for _, target := range targets {
		if !errors.Is(err, target) || errors.Is(err, ErrRefused) && errors.Is(err, ErrUnknown) {
			t.Errorf("got %v, want %v", err, target)
		}
	}
}

func (s *scriptedLog) Append(ctx context.Context, r *pb.AppendRequest) (*pb.AppendResponse, error) {
	return s.append(ctx, r)
}

func (s *scriptedLog) Get(_ context.Context, r *pb.GetRequest) (*pb.GetResponse, error) {
	return s.get(r)
}

func (s *scriptedLog) Tail(r *pb.TailRequest, stream pb.LogService_TailServer) error {
	return s.tail(r, stream)
}

func (s *scriptedLog) TailMany(stream pb.LogService_TailManyServer) error { return s.many(stream) }

func (s *scriptedLog) Consume(stream pb.LogService_ConsumeServer) error { return s.consume(stream) }

// serve runs the server on a free port until the test ends, and returns its address.
func serve(t *testing.T, server *grpc.Server) string {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// patience is the context of a test. Its limit only ends a test that hangs.
func patience(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// nodeError makes an error as a node does. The metadata are names and values in turn.
func nodeError(code codes.Code, reason string, metadata ...string) error {
	info := &errdetails.ErrorInfo{Domain: "quorum.v1", Reason: reason, Metadata: map[string]string{}}
	for i := 0; i < len(metadata); i += 2 {
		info.Metadata[metadata[i]] = metadata[i+1]
	}
	return must(status.New(code, "scripted").WithDetails(info)).Err()
}

func refusal(code codes.Code, reason string, metadata ...string) error {
	return nodeError(code, reason, append(metadata, "outcome", "refused")...)
}

// recordAt is a message of a Tail with one record, in epoch 1.
func recordAt(offset int64, key, value string) *pb.TailResponse {
	batch := &pb.RecordBatch{BaseOffset: &offset, LeaderEpoch: new(int64(1)),
		Records: []*pb.Record{{Key: []byte(key), Value: []byte(value)}}}
	return &pb.TailResponse{LastEpoch: new(int64(1)), Message: &pb.TailResponse_Records_{
		Records: &pb.TailResponse_Records{Batches: []*pb.RecordBatch{batch}, NextOffset: new(offset + 1)},
	}}
}

// timeless runs a test on a clock that moves only when all its goroutines wait. It also fails if
// one of them is left at the end.
func timeless(test func(*testing.T)) func(*testing.T) {
	return func(t *testing.T) { synctest.Test(t, test) }
}
