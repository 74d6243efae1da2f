package quorum

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

func TestRequestsInFlightToADistantNode(t *testing.T) {
	const partitions = 20
	for name, c := range map[string]struct {
		bytes int
		pause time.Duration
		want  int32
	}{
		"young requests make batches gather": {1, time.Microsecond, 5},
		"old requests do not":                {1, 20 * time.Millisecond, 16},
		"unless they are large":              {200 << 10, 20 * time.Millisecond, 5},
	} {
		t.Run(name, timeless(func(t *testing.T) {
			var requests atomic.Int32
			release := make(chan struct{})
			log := judging(&seen{}, func(context.Context, *batchEntry) error { return nil })
			commit := log.batch
			log.batch = func(
				ctx context.Context, r *pb.AppendBatchRequest,
			) (*pb.AppendBatchResponse, error) {
				requests.Add(1)
				<-release
				return commit(ctx, r)
			}
			producer := must(scripted(t, log).Producer(patience(t), "t", nil))
			for i := range uint32(partitions) {
				producer.Partition(i).Send(patience(t), Record{Value: make([]byte, c.bytes)})
				time.Sleep(c.pause)
			}
			if got := requests.Load(); got != c.want {
				t.Errorf("%d requests are in flight, want %d", got, c.want)
			}
			// The batches that have gathered need no further Send to leave.
			time.Sleep(100 * time.Millisecond)
			if got := requests.Load(); c.pause < time.Millisecond && got != c.want+1 {
				t.Errorf("%d requests are in flight later, want %d", got, c.want+1)
			}
			close(release)
			expectError(t, producer.Flush(patience(t)), nil)
		}))
	}
}
