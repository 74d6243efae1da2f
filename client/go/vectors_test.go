package quorum

// The cases in tests/vectors, which all libraries share.

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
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
			var logs seen
			log := judging(&seen{}, func(context.Context, *batchEntry) error { return nil })
			log.get = func(*pb.GetRequest) (*pb.GetResponse, error) { return &pb.GetResponse{}, nil }
			ctx, nodes := patience(t), network{}.serve(t, "first:1", plainServer(log))
			client := nodes.connect(t, describedAs(partitions, "prefix"), logTo(&logs, slog.LevelWarn))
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
			logs.expect(t)
			state := must(client.Get(ctx, "t", "acme/db1", nil))
			must(producer.CompareAndDelete(ctx, state, rowRecord("acme2/db1", nil)))
			expectEqual(t, len(logs.take()), 1)
			expectEqual(t, must(producer.Put(ctx, "", nil)).Partition, PartitionOfKey(nil, partitions))
		})
	}
}
