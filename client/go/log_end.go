package quorum

import (
	"context"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// logEnd is a position behind every append that was acknowledged before it was asked for. Its epoch
// is that of the leader.
type logEnd struct {
	Position
	leader int32
	// The first offset of the log, where its snapshot ends.
	start int64
}

// endOf asks the leader, if it is known. The ids of the topic and of the leader may be 0.
func (c *Client) endOf(
	ctx context.Context, at partitionName, topicID uint64, leader int32,
) (logEnd, *Error) {
	request := &pb.ListOffsetsRequest{ClusterId: c.clusterID, Linearizable: true,
		Topics: []*pb.ListOffsetsRequest_Topic{{
			Topic: at.topic, Partitions: []uint32{at.index}, TopicId: unlessZero(topicID)}}}
	list := func(ctx context.Context, request *pb.ListOffsetsRequest, _ ...grpc.CallOption) (
		*logEnd, error,
	) {
		answer, err := c.log.ListOffsets(ctx, request)
		if err != nil {
			return nil, err
		}
		for _, topic := range answer.Topics {
			if topic.Error != nil {
				return nil, status.ErrorProto(topic.Error)
			}
			for _, p := range topic.Partitions {
				end := Position{topic.GetTopicId(), p.GetLatestOffset(), p.GetLeaderEpoch()}
				return &logEnd{end, p.GetLeaderId(), p.GetEarliestOffset()}, status.ErrorProto(p.Error)
			}
		}
		return nil, status.Error(codes.Unknown, "malformed response: the partition is missing")
	}
	end, failure := invokeAt(ctx, c, leader, list, request)
	return orZero(end), failure
}
