package quorum

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
)

var unknownTopic = refusal(codes.NotFound, "UNKNOWN_TOPIC_OR_PARTITION", "topic", "t")

// CreateTopic knows that "t" exists already.
func (scriptedAdmin) CreateTopic(
	_ context.Context, request *pb.CreateTopicRequest,
) (*pb.CreateTopicResponse, error) {
	if request.Name == "t" {
		return nil, nodeError(codes.AlreadyExists, "TOPIC_ALREADY_EXISTS")
	}
	return &pb.CreateTopicResponse{}, nil
}

// ListTopics has one topic on each page.
func (scriptedAdmin) ListTopics(
	_ context.Context, request *pb.ListTopicsRequest,
) (*pb.ListTopicsResponse, error) {
	name := request.PageToken + "t"
	return &pb.ListTopicsResponse{Topics: []*pb.TopicDescription{{Name: name}},
		NextPageToken: strings.TrimPrefix(name, "ttt")}, nil
}

// DeleteTopic loses its answer.
func (scriptedAdmin) DeleteTopic(
	context.Context, *pb.DeleteTopicRequest,
) (*pb.DeleteTopicResponse, error) {
	return nil, broken.error
}

// AlterTopic finds that the topic has been replaced since DescribeTopic gave its id.
func (scriptedAdmin) AlterTopic(
	_ context.Context, request *pb.AlterTopicRequest,
) (*pb.AlterTopicResponse, error) {
	if request.GetTopicId() == 7 {
		return nil, unknownTopic
	}
	return &pb.AlterTopicResponse{}, nil
}

func TestOnlyForceGrowsATopicThatWasReplacedAfterItsCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := scripted(t, &scriptedLog{})
		_, err := client.IncreasePartitions(t.Context(), "t", 101)
		expectError(t, err, ErrRefused, ErrNotFound)
		must(client.IncreasePartitions(t.Context(), "t", 101, Force))
	})
}

func TestListTopicsReadsAllPagesAndALostAnswerIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := scripted(t, &scriptedLog{})
		if topics := must(client.ListTopics(t.Context())); len(topics) != 3 || topics[2].Name != "ttt" {
			t.Errorf("got %v", topics)
		}
		err := client.DeleteTopic(t.Context(), "t")
		if expectError(t, err, ErrUnknown); errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the call was repeated: %v", err)
		}
	})
}

func TestACallIsRepeatedWhileANodeLacksANewTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lagging atomic.Int64
		client := network{}.serve(t, "first:1", plainServer(&scriptedLog{})).connect(t,
			grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, in, out any,
				to *grpc.ClientConn, call grpc.UnaryInvoker, options ...grpc.CallOption,
			) error {
				if request, asks := in.(*pb.DescribeTopicRequest); asks && lagging.Add(-1) >= 0 {
					return nodeError(codes.NotFound, "UNKNOWN_TOPIC_OR_PARTITION", "topic", request.Name)
				}
				return call(ctx, method, in, out, to, options...)
			}))
		produce := func(topic string) error {
			lagging.Store(2)
			_, err := client.Producer(t.Context(), topic, nil)
			return err
		}
		must(0, client.CreateTopic(t.Context(), "new", nil))
		must(0, produce("new"))
		expectError(t, produce("other"), ErrNotFound)
		time.Sleep(newTopicTime)
		expectError(t, produce("new"), ErrNotFound)
	})
}

func TestStreamsAndAppendsOutlastANodeThatLacksANewTopic(t *testing.T) {
	leadTest(t, nil, func(t *testing.T, l *leading) {
		expectError(t, l.client.CreateTopic(t.Context(), "t", nil), ErrTopicExists)
		l.end(unknownTopic)
		l.nextStream()
		l.say(`joined {` + joined + `}`)
		l.say(`alive {number: 2}`)
		l.say(grantOf(10, 0))
		c, node := <-l.calls, <-l.manys
		node.send(entries(added(node)[1], unknownTopic))
		<-l.manys
		verdicts := make(chan error, 2)
		verdicts <- unknownTopic
		verdicts <- nil
		l.verdict = func() error { return <-verdicts }
		must(c.Send(c.ctx, value("v")).Wait(c.ctx))

		// The node knows the topic, so it knows all its partitions.
		l.end(nodeError(codes.NotFound, "UNKNOWN_TOPIC_OR_PARTITION", "topic", "t", "partition", "9"))
		c.finish(nil)
		expectError(t, <-l.result, ErrNotFound)
	})
}
