package quorum_test

// Programs that worked with version 0.3.0. They use only its API and no other test file, because
// tests/integration/clients/go_client_cases.py also runs them with the module of that release.

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	quorum "github.com/quorum-log/quorum/client/go"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

type releasedAdmin struct {
	pb.UnimplementedAdminServiceServer
}

func (releasedAdmin) DescribeCluster(
	context.Context, *pb.DescribeClusterRequest,
) (*pb.DescribeClusterResponse, error) {
	return &pb.DescribeClusterResponse{ClusterId: "released"}, nil
}

func TestReleasedSeedsWithAnInvalidPort(t *testing.T) {
	server := grpc.NewServer()
	pb.RegisterAdminServiceServer(server, releasedAdmin{})
	defer server.Stop()
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	memory := bufconn.Listen(1 << 10)
	go func() { _ = server.Serve(tcp) }()
	go func() { _ = server.Serve(memory) }()
	dialer := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		return memory.DialContext(ctx)
	})
	for nodes, options := range map[string][]grpc.DialOption{
		tcp.Addr().String() + ",127.0.0.1:99999": nil,
		"127.0.0.1:-1," + tcp.Addr().String():    nil,
		"memory:0":                               {dialer},
	} {
		if client, err := quorum.Connect(t.Context(), nodes, options...); err != nil {
			t.Error(err)
		} else {
			client.Close()
		}
	}
}

// attemptsOf returns the attempts of Retry at a node that needs five minutes for each.
func attemptsOf[Request any](t *testing.T, request *Request) int32 {
	var attempts atomic.Int32
	slow := func(ctx context.Context, _ *Request, _ ...grpc.CallOption) (*Request, error) {
		attempts.Add(1)
		select {
		case <-time.After(5 * time.Minute):
			return request, nil
		case <-ctx.Done():
			return nil, status.FromContextError(ctx.Err()).Err()
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	if _, err := quorum.Retry(ctx, slow, request); err != nil {
		t.Errorf("%T: %v", request, err)
	}
	return attempts.Load()
}

func TestReleasedRetryWaitsForALateAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		partlyStamped := &pb.AppendBatchRequest{Topics: []*pb.AppendBatchRequest_Topic{{
			Partitions: []*pb.AppendBatchRequest_Partition{{Producer: &pb.ProducerStamp{}}, {}}}}}
		for name, attempts := range map[string]int32{
			"Append":      attemptsOf(t, &pb.AppendRequest{}),
			"AppendBatch": attemptsOf(t, partlyStamped),
			"CreateTopic": attemptsOf(t, &pb.CreateTopicRequest{}),
		} {
			if attempts != 1 {
				t.Errorf("%s was sent %d times", name, attempts)
			}
		}
		// A read may be repeated, but it must finish.
		attemptsOf(t, &pb.ReadRequest{})
	})
}
