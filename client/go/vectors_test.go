package quorum

// The cases in tests/vectors, which all libraries share.

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// vectors returns the columns of each row.
func vectors(t *testing.T, name string) (rows [][]string) {
	for line := range strings.Lines(string(must(os.ReadFile("../../tests/vectors/" + name)))) {
		if row := strings.Fields(line); len(row) > 0 && !strings.HasPrefix(line, "#") {
			rows = append(rows, row)
		}
	}
	if len(rows) == 0 {
		t.Fatalf("%s has no rows", name)
	}
	return rows
}

// describedAs gives each topic these partitions and this key.partitioner.
func describedAs(partitions uint32, partitioner string) grpc.DialOption {
	return grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, in, out any,
		to *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
	) error {
		err := invoke(ctx, method, in, out, to, options...)
		if described, ok := out.(*pb.DescribeTopicResponse); ok {
			described.Topic.PartitionCount = partitions
			described.Topic.Config = map[string]string{"key.partitioner": partitioner}
		}
		return err
	})
}

func TestProducersAndGetsFollowThePrefixPartitioner(t *testing.T) {
	for column, partitions := range map[int]uint32{2: 64, 3: 1000} {
		synctest.Test(t, func(t *testing.T) {
			log := judging(&seen{}, func(context.Context, *batchEntry) error { return nil })
			log.get = func(*pb.GetRequest) (*pb.GetResponse, error) { return &pb.GetResponse{}, nil }
			ctx, nodes := patience(t), network{}.serve(t, "first:1", plainServer(log))
			client := nodes.connect(t, describedAs(partitions, "prefix"))
			producer := must(client.Producer(ctx, "t", nil))
			whole := must(nodes.connect(t, describedAs(partitions, "murmur2")).Producer(ctx, "t", nil))
			for _, row := range vectors(t, "prefix_partitioner.txt") {
				key, first := must(url.PathUnescape(row[0])), must(url.PathUnescape(row[1]))
				state := must(client.Get(ctx, "t", key, nil))
				expectEqual(t, fmt.Sprint(state.Partition), row[column])
				expectEqual(t, must(producer.Put(ctx, key, nil)).Partition, state.Partition)
				expectEqual(t, PartitionOfKey([]byte(first), partitions), state.Partition)
				expectEqual(t, must(whole.Put(ctx, key, nil)).Partition,
					PartitionOfKey([]byte(key), partitions))
				must(producer.CompareAndDelete(ctx, state, rowRecord(first+"/status", nil)))
			}
			state := must(client.Get(ctx, "t", "acme/db1", nil))
			_, err := producer.CompareAndDelete(ctx, state, rowRecord("acme2/db1", nil))
			expectError(t, err, ErrRefused)
			expectEqual(t, must(producer.Put(ctx, "", nil)).Partition, PartitionOfKey(nil, partitions))
		})
	}
}

// verdictOn returns what a call does if a node fails its first attempt.
func verdictOn(t *testing.T, failure error, call func(*Client) error) string {
	var attempts atomic.Int32
	server := grpc.NewServer(grpc.UnaryInterceptor(func(
		ctx context.Context, request any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler,
	) (any, error) {
		switch request.(type) {
		case *pb.DeleteTopicRequest, *pb.InitProducerRequest:
			if attempts.Add(1) == 1 {
				return nil, failure
			}
			return nil, denied
		}
		return handler(ctx, request)
	}))
	pb.RegisterLogServiceServer(server, &scriptedLog{})
	pb.RegisterAdminServiceServer(server, scriptedAdmin{})
	healthpb.RegisterHealthServer(server, healthOf(healthpb.HealthCheckResponse_SERVING))
	err := call(network{}.serve(t, "first:1", server).connect(t))
	if attempts.Load() == 1 {
		expectEqual(t, Reason(err), Reason(failure))
		return "fail"
	}
	return "retry"
}

func TestTheRetryVerdicts(t *testing.T) {
	listed := map[string]bool{"UNSPECIFIED": true}
	for _, row := range vectors(t, "retry_verdicts.txt") {
		var code codes.Code
		must(0, code.UnmarshalJSON([]byte(strconv.Quote(row[1]))))
		failure := nodeError(code, row[0])
		if listed[row[0]] = true; row[0] == "-" {
			failure = status.Error(code, "scripted")
		}
		if row[2] == "own" {
			continue
		}
		t.Run(row[0]+" "+row[1], timeless(func(t *testing.T) {
			expectEqual(t, verdictOn(t, failure, func(c *Client) error {
				// A read would also get the retries of gRPC's service config.
				_, err := c.Producer(t.Context(), "t", nil)
				return err
			}), row[2])
			expectEqual(t, verdictOn(t, failure, func(c *Client) error {
				return c.DeleteTopic(t.Context(), "t")
			}), row[3])
		}))
	}
	for name := range pb.ErrorReason_value {
		if !listed[strings.TrimPrefix(name, "ERROR_REASON_")] {
			t.Errorf("tests/vectors/retry_verdicts.txt has no row for %s", name)
		}
	}
}

func TestTheHelpersForStubsDecideByTheCode(t *testing.T) {
	newer := nodeError(codes.Unavailable, "NEWER_REASON")
	expectEqual(t, IsRetryable(newer) && retryableForStubs(newer), true)
}
