package quorum

import (
	"context"
	"io"
	"iter"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Owners is a group as its coordinator knows it. It is a hint for finding an owner, and no proof.
type Owners struct {
	// Members are sorted by their ids.
	Members []Member
	// Partitions is the number of the topic's partitions, for [PartitionOfKey].
	Partitions uint32
	// Unowned has the partitions without an owner, in order.
	Unowned []uint32
}

// Member is one copy of a program.
type Member struct {
	// ID and Address are those of its [LeadOptions].
	ID, Address string
	// Shards has the token of each partition that it owns.
	Shards map[uint32]Token
	// Standby has the partitions of which it is the next owner, in order.
	Standby []uint32
	// Disconnected means that it has no stream, and may still return.
	Disconnected bool
	// Leaving means that it is handing its shards over.
	Leaving bool
}

// Of returns the owner of a partition, and whether it has one.
func (o Owners) Of(partition uint32) (Member, bool) {
	for _, m := range o.Members {
		if _, owns := m.Shards[partition]; owns {
			return m, true
		}
	}
	return Member{}, false
}

func ownersOf(message *pb.Owners) Owners {
	o := Owners{Partitions: message.GetPartitionCount(), Unowned: message.GetUnowned()}
	for _, m := range message.GetMembers() {
		shards := make(map[uint32]Token, len(m.Partitions))
		for _, holding := range m.Partitions {
			shards[holding.GetPartition()] = Token{holding.GetLeaderEpoch(), holding.GetToken()}
		}
		o.Members = append(o.Members,
			Member{m.Member, m.Address, shards, m.Standby, m.Disconnected, m.Leaving})
	}
	return o
}

// Owners returns the members of a group with their shards. The group "" is "lead".
func (c *Client) Owners(ctx context.Context, topic, group string) (Owners, error) {
	answer, failure := ask(ctx, c, c.lead.DescribeOwners, &pb.DescribeOwnersRequest{
		Topic: topic, Name: group, Timeout: attemptTime(), ClusterId: c.clusterID})
	if failure != nil {
		return Owners{}, failure.during("owners of " + topic)
	}
	return ownersOf(answer.Owners), nil
}

// WatchOwners returns the [Client.Owners] at once, and again after changes. A slow loop skips
// states. It goes on when nodes fail, until the context ends. An error is the loop's last value.
func (c *Client) WatchOwners(ctx context.Context, topic, group string) iter.Seq2[Owners, error] {
	return func(yield func(Owners, error) bool) {
		ctx, release := c.bind(ctx)
		defer release()
		var topicID uint64
		for failures := 0; ; failures++ {
			heard := false
			stream, err := c.lead.WatchOwners(ctx, &pb.WatchOwnersRequest{Topic: topic, Name: group,
				TopicId: unlessZero(topicID), ClusterId: c.clusterID}, grpc.WaitForReady(true))
			for err == nil {
				var answer *pb.WatchOwnersResponse
				if answer, err = stream.Recv(); err == nil {
					heard, failures, topicID = true, 0, answer.Owners.GetTopicId()
					if !yield(ownersOf(answer.Owners), nil) {
						return
					}
				}
			}
			if err == io.EOF {
				err = status.Error(codes.Unavailable, "the node has ended the stream")
			}
			failure := errorOf(status.Convert(err)).during("owners of " + topic)
			again := c.passing(failure) || heard && isUnauthenticated(failure)
			if !again && ctx.Err() == nil {
				yield(Owners{}, failure)
				return
			}
			if !c.pause(ctx, failures, failure) {
				yield(Owners{}, interrupted(ctx, failure))
				return
			}
		}
	}
}
