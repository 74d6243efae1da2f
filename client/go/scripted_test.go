package quorum

import (
	"context"
	"net"
	"testing"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// scriptedLog is a node whose answers a test writes.
type scriptedLog struct {
	pb.UnimplementedLogServiceServer
	append func(context.Context, *pb.AppendRequest) (*pb.AppendResponse, error)
	tail   func(*pb.TailRequest, pb.LogService_TailServer) error
}

func (s *scriptedLog) Append(ctx context.Context, r *pb.AppendRequest) (*pb.AppendResponse, error) {
	return s.append(ctx, r)
}

func (s *scriptedLog) Tail(r *pb.TailRequest, stream pb.LogService_TailServer) error {
	return s.tail(r, stream)
}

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
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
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
