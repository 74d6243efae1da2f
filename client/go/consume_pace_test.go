package quorum

import (
	"context"
	"fmt"
	"io"
	"testing"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
)

func TestTheLimitOfABatchFollowsItsTime(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		fixed, each time.Duration
		arrived     int
		want        string
	}{
		{0, 0, 999, "[2 4 8 16 32 50 50 50]"},
		{0, 0, 3, "[2 4 6 6 6 6 6 6]"},
		{0, 100 * ms, 999, "[2 4 8 16 8 16 8 16]"},
		{5000 * ms, ms, 999, "[2 4 8 16 32 50 50 50]"},
		{0, 5000 * ms, 999, "[2 4 2 4 2 4 2 4]"},
	} {
		limit := batchLimit{records: 1, recordsMax: 50, target: time.Second}
		var limits []int
		for range 8 {
			records := min(limit.records, c.arrived)
			limit.note(records, c.fixed+c.each*time.Duration(records))
			limits = append(limits, limit.records)
		}
		expectEqual(t, fmt.Sprint(limits), c.want)
	}
}

func TestASlowBatchShrinksTheNextAndWarnsOnce(t *testing.T) {
	consumeTest(t, ConsumeOptions{}, 2, func(c *consuming) {
		c.grant(positionAt(3))
		c.awaitTail()
		c.bring(recordsAt(3, 14, 1))
		(<-c.handled).finish(nil)
		(<-c.handled).finish(nil)
		c.live(29 * time.Second)
		c.expectWarnings(c.t, "still running", 0)
		c.live(2 * time.Minute)
		c.expectWarnings(c.t, "still running", 1, "in:1")
		expectEqual(c.t, c.sizes(), "[4 2 4 1]")
		expectEqual(c.t, len(c.failures), 0)
	})
}

func TestAStoredBatchResetsTheBackoff(t *testing.T) {
	consumeTest(t, ConsumeOptions{}, 2, func(c *consuming) {
		c.grant(positionAt(3))
		for round, pause := range []time.Duration{100, 200, 400, 100, 200} {
			c.awaitTail()
			c.bring(recordsAt(3, 9, 1))
			if round == 3 {
				(<-c.handled).finish(nil)
			}
			(<-c.handled).finish(io.EOF)
			began := time.Now()
			c.say(grantOf(11+round, 0))
			c.manys <- <-c.manys
			expectEqual(c.t, time.Since(began), pause*time.Millisecond)
		}
	})
}

// leaderless cannot tell the end of partition 0.
type leaderless struct{ pb.LogServiceClient }

func (l leaderless) ListOffsets(
	ctx context.Context, r *pb.ListOffsetsRequest, _ ...grpc.CallOption,
) (*pb.ListOffsetsResponse, error) {
	if r.Topics[0].Partitions[0] == 0 {
		return nil, refusal(codes.Unavailable, "LEADER_NOT_AVAILABLE")
	}
	return l.LogServiceClient.ListOffsets(ctx, r)
}

func TestALeaderlessPartitionDoesNotStarveTheOthers(t *testing.T) {
	consumeTest(t, ConsumeOptions{UntilEnd: true}, 2, func(c *consuming) {
		c.grant(positionAt(19))
		c.awaitTail()
		c.bring(recordsAt(19, 1, 1), progressAt(20, 1))
		expectEqual(c.t, c.sizes(), "[1]")
		c.live(8 * time.Second)
		c.expectWarnings(c.t, "blocked", 1, "in:0", "leader")
		c.say(`grant {partitions {partition: 0 token: 3 leader_epoch: 1}}`)
		c.live(defaultTimeout)
		c.owners.Store(parse[pb.Owners](`members {member: "` + c.join.Member + `" partitions ` + holding +
			` partitions {partition: 0 token: 3 leader_epoch: 1}}`))
		expectEqual(c.t, fmt.Sprint(c.live(2*endCheckMax)), "[*quorumv1.LeadRequest_Leave_]")
		c.end(nil)
		expectEqual(c.t, Reason(<-c.result), "LEADER_NOT_AVAILABLE")
	}, func(c *consuming) { c.client.log = leaderless{c.client.log} })
}

func TestUntilEndWaitsForAnUnownedPartitionOnlyWhileAllEndsAreKnown(t *testing.T) {
	for _, endIsMissing := range []bool{false, true} {
		consumeTest(t, ConsumeOptions{UntilEnd: true}, 2, func(c *consuming) {
			c.owners.Store(parse[pb.Owners](`members {member: "` + c.join.Member + `"} unowned: 1`))
			expectEqual(c.t, len(c.live(defaultTimeout-2*endQueryPatience)), 0)
			if requests := c.live(time.Minute); !endIsMissing {
				expectEqual(c.t, len(requests), 0)
				return
			}
			c.end(nil)
			expectEqual(c.t, Reason(<-c.result), "LEADER_NOT_AVAILABLE")
		}, func(c *consuming) {
			if endIsMissing {
				c.client.log = leaderless{c.client.log}
			}
		})
	}
}
