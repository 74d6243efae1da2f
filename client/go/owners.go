package quorum

import (
	"context"
	"io"
	"iter"
	"slices"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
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
	if failure := checkText("the group", group, nameBytesMax); failure != nil {
		return Owners{}, failure.during("owners of " + topic)
	}
	answer, failure := invoke(ctx, c, c.lead.DescribeOwners, &pb.DescribeOwnersRequest{
		Topic: topic, Name: group, Timeout: attemptTime(), ClusterId: c.clusterID})
	if failure != nil {
		return Owners{}, failure.during("owners of " + topic)
	}
	return ownersOf(answer.Owners), nil
}

// How long a watch waits for the members to join a new coordinator.
const rejoinTime = 5 * time.Second

// WatchOwners returns the [Client.Owners] at once, and again after changes. A slow loop skips
// states. It goes on when nodes fail, until the context ends. An error is the loop's last value.
//
// A new coordinator knows only the members that have joined it. So for five seconds after a
// reconnect, the loop also skips states in which a partition has lost its owner.
func (c *Client) WatchOwners(ctx context.Context, topic, group string) iter.Seq2[Owners, error] {
	return func(yield func(Owners, error) bool) {
		if failure := checkText("the group", group, nameBytesMax); failure != nil {
			yield(Owners{}, failure.during("owners of "+topic))
			return
		}
		ctx, release := c.bind(ctx)
		w := &ownersWatch{client: c, states: make(chan ownersState), request: &pb.WatchOwnersRequest{
			Topic: topic, Name: group, ClusterId: c.clusterID}}
		go w.follow(ctx)
		defer func() {
			release()
			for range w.states {
			}
		}()
		var shown, newest *Owners
		// Not nil while states are held back.
		var rejoined <-chan time.Time
		for {
			select {
			case state, open := <-w.states:
				if !open {
					yield(Owners{}, w.failure)
					return
				}
				if newest = &state.Owners; state.first && shown != nil && rejoined == nil {
					rejoined = time.After(rejoinTime)
				}
				if rejoined != nil && newest.lacksOwnerOf(shown) {
					continue
				}
			case <-rejoined:
			}
			shown, rejoined = &Owners{Unowned: slices.Clone(newest.Unowned)}, nil
			if !yield(*newest, nil) {
				return
			}
		}
	}
}

func (o Owners) lacksOwnerOf(earlier *Owners) bool {
	return slices.ContainsFunc(o.Unowned, func(partition uint32) bool {
		_, unownedBefore := slices.BinarySearch(earlier.Unowned, partition)
		return !unownedBefore
	})
}

type ownersState struct {
	Owners
	// Whether it is the first of its stream.
	first bool
}

// ownersWatch reads one WatchOwners stream after the other.
type ownersWatch struct {
	client  *Client
	request *pb.WatchOwnersRequest
	// Closed when the failure is set.
	states  chan ownersState
	failure *Error
}

func (w *ownersWatch) follow(ctx context.Context) {
	defer close(w.states)
	for failures, worked := 0, false; ; failures++ {
		heard, failure := w.read(ctx)
		if heard {
			failures, worked = 0, true
		}
		w.failure = failure.during("owners of " + w.request.Topic)
		if !w.client.retryable(failure) && !renewable(failure, heard, worked) && ctx.Err() == nil {
			return
		}
		if !w.client.backOff(ctx, failures, w.failure) {
			w.failure = interrupted(ctx, w.failure)
			return
		}
	}
}

func (w *ownersWatch) read(ctx context.Context) (heard bool, _ *Error) {
	r := w.client.nodes.route(ctx, routeOptions{})
	defer r.close()
	r.expect(0)
	stream, err := w.client.lead.WatchOwners(r.ctx, proto.CloneOf(w.request), grpc.WaitForReady(true))
	for err == nil {
		var answer *pb.WatchOwnersResponse
		if answer, err = stream.Recv(); err == nil {
			r.heard()
			w.states <- ownersState{ownersOf(answer.Owners), !heard}
			heard, w.request.TopicId = true, unlessZero(answer.Owners.GetTopicId())
		}
	}
	if err == io.EOF {
		err = status.Error(codes.Unavailable, "the node closed the stream")
	}
	return heard, errorOf(r.statusOf(err))
}
