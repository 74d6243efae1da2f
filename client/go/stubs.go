package quorum

// Helpers for programs that use the stubs without a Client.

import (
	"context"
	"fmt"
	"strings"
	"time"

	quorumv1 "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
)

// Round robin also reaches a node that is frozen or cut off, so Retry and Follow wait only briefly
// for one node. Their limits double when they run out, because the cluster may merely be slow. No
// probe can tell that here, so a transfer gets its long limit only after one timeout.
const (
	stubAttemptTimeout = 2 * time.Second
	followHeartbeat    = time.Second
	followSilenceMax   = 3 * followHeartbeat
)

// IsRetryable reports whether the same call may succeed a moment later. Every other error is final,
// except a Canceled that the caller has not caused. Only the caller can tell that; Retry does.
func IsRetryable(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded:
		return true
	case codes.ResourceExhausted:
		// A message that is too large has this code too, and stays too large.
		return Reason(err) == "THROTTLED" || Reason(err) == "STORAGE_FULL"
	}
	return false
}

// retryableForStubs is for a caller whose context has not ended. gRPC cancels a call that reaches a
// node in the last moment of its stop. The calls of a closed connection have that code too.
func retryableForStubs(err error) bool {
	failure, fromGRPC := status.FromError(err)
	if !fromGRPC || failure.Message() == "grpc: the client connection is closing" {
		return false
	}
	// A connection of Dial does not leave a node of another cluster.
	e := errorOf(failure)
	return e.Reason != otherCluster && (IsRetryable(e) || e.mayBeReset())
}

// Reason returns the reason why a node refused a call, such as "PRODUCER_FENCED". docs/errors.md
// lists the reasons. It returns "" for errors that do not come from a node.
func Reason(err error) string { return errorInfo(err).GetReason() }

// errorInfo returns nil for errors that do not come from a node.
func errorInfo(err error) *errdetails.ErrorInfo {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok && info.Domain == errorDomain {
			return info
		}
	}
	return nil
}

// Retry sends a request until it is answered, fails permanently, or ctx ends. A read, InitProducer
// and an append with a ProducerStamp may arrive twice. Their first attempt gets two seconds, and
// each timeout doubles that. Any other request is repeated only after an error, never because its
// answer is late. An append without a stamp, or a write of KeyService, is repeated only while it
// has certainly stored nothing, so its error may mean an unknown outcome.
func Retry[Request, Answer any](
	ctx context.Context,
	call func(context.Context, *Request, ...grpc.CallOption) (*Answer, error),
	request *Request,
) (*Answer, error) {
	for limit := stubAttemptTimeout; ; {
		began := time.Now()
		attempt, cancel := ctx, func() {}
		if mayArriveTwice(request) {
			attempt, cancel = context.WithTimeout(ctx, limit)
		}
		var node peer.Peer
		answer, err := call(attempt, request, grpc.Peer(&node))
		cancel()
		if err == nil || !retryableForStubs(err) || ctx.Err() != nil {
			return answer, err
		}
		if mayStoreTwice(request) && node.Addr != nil &&
			errorInfo(err).GetMetadata()["outcome"] != "refused" {
			return answer, err
		}
		// A node gives up a little before the deadline.
		if time.Since(began) > limit/2 {
			limit *= 2
			if _, reads := any(request).(*quorumv1.ReadRequest); reads || isLarge(request) {
				limit = max(limit, transferTimeout)
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func mayStoreTwice(request any) bool {
	switch request.(type) {
	case *quorumv1.AppendRequest, *quorumv1.AppendBatchRequest,
		*quorumv1.PutRequest, *quorumv1.DeleteRequest, *quorumv1.TxnRequest:
		return !mayArriveTwice(request)
	}
	return false
}

func mayArriveTwice(request any) bool {
	switch request := request.(type) {
	case *quorumv1.AppendRequest:
		return request.GetProducer() != nil
	case *quorumv1.AppendBatchRequest:
		for _, topic := range request.GetTopics() {
			for _, partition := range topic.GetPartitions() {
				if partition.GetProducer() == nil {
					return false
				}
			}
		}
		return true
	case *quorumv1.InitProducerRequest, *quorumv1.ReadRequest, *quorumv1.GetRequest,
		*quorumv1.GetKeyRequest, *quorumv1.HistoryRequest:
		return true
	case proto.Message:
		name := string(proto.MessageName(request).Name())
		return strings.HasPrefix(name, "Describe") || strings.HasPrefix(name, "List")
	}
	return false
}

// Follow calls visit with each committed record from an offset on, in order, without a gap or a
// repeat. It continues when a node fails or falls behind or a token expires, and waits at the end
// of the log. It returns nil when visit returns false, and otherwise the error that ended it. It
// fails if the log no longer has the next record, and with TOPIC_REPLACED if the topic is restored
// or created again. It fails with RECORDS_LOST if a recovery from a lost majority gives up visited
// records.
//
// Follow leaves a silent node after 3 s, and doubles that limit when it runs out, up to 2 minutes.
//
// To read all records that exist now, append a record first, and stop when visit gets it. Do not
// wait for the last offset of the log: it may belong to a record of the protocol, and Follow does
// not visit those.
func Follow(
	ctx context.Context, stub quorumv1.LogServiceClient, topic string, partition uint32,
	offset int64, visit func(offset int64, record *quorumv1.Record) bool,
) error {
	at := position{offset: offset, visited: offset, silenceMax: followSilenceMax}
	for {
		at.heard = false
		more, err := tail(ctx, stub, topic, partition, &at, visit)
		if !more {
			return nil
		}
		if Reason(err) == "RECORDS_LOST" && at.visited < at.offset {
			// The lost records may all be the system's own, such as those of elections.
			at.offset, at.lastEpoch = at.visited, at.visitedEpoch
		} else if !(retryableForStubs(err) || renewable(err, at.heard, at.worked)) || ctx.Err() != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// position is a place in a log. The topic id and the epoch are nil until a node has named them.
type position struct {
	topicID   *uint64
	offset    int64
	lastEpoch *int64
	// The offset behind the last visited record, and the epoch of that record.
	visited      int64
	visitedEpoch *int64
	// Whether the newest stream has brought a message, and whether any has.
	heard, worked bool
	// The longest wait for a message.
	silenceMax time.Duration
}

// A stream ends so if its token is revoked. The token file may have the successor already.
func isUnauthenticated(err error) bool { return status.Code(err) == codes.Unauthenticated }

// tail reads one stream until it breaks or visit returns false. It moves *at to the start of
// the next stream.
func tail(
	ctx context.Context, stub quorumv1.LogServiceClient, topic string, partition uint32,
	at *position, visit func(offset int64, record *quorumv1.Record) bool,
) (more bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(at.silenceMax, cancel)
	defer silence.Stop()
	stream, err := stub.Tail(ctx, &quorumv1.TailRequest{
		Topic: topic, Partition: &partition, TopicId: at.topicID, LastEpoch: at.lastEpoch,
		Start:            &quorumv1.TailRequest_Offset{Offset: at.offset},
		ProgressInterval: durationpb.New(followHeartbeat),
	})
	if err != nil {
		return true, err
	}
	for behind := false; ; {
		if behind && at.silenceMax > followSilenceMax {
			silence.Reset(max(at.silenceMax, transferTimeout))
		} else {
			silence.Reset(at.silenceMax)
		}
		message, err := stream.Recv()
		// The time of visit does not count.
		if !silence.Stop() {
			at.silenceMax = min(2*at.silenceMax, transferTimeout)
		} else if message.GetProgress().GetCaughtUp() {
			at.silenceMax = followSilenceMax
		}
		if err != nil {
			return true, err
		}
		at.heard, at.worked, behind = true, true, isBehind(message)
		progress := message.GetProgress()
		if progress != nil && at.topicID == nil {
			at.topicID = progress.TopicId
		}
		if progress != nil && progress.NextOffset != nil {
			at.offset, at.lastEpoch = *progress.NextOffset, message.LastEpoch
		}
		if message.GetReset_() != nil {
			return true, fmt.Errorf("the log no longer has offset %d", at.offset)
		}
		for _, batch := range message.GetRecords().GetBatches() {
			for _, record := range batch.GetRecords() {
				offset, epoch := batch.GetBaseOffset()+int64(record.GetOffsetDelta()), batch.GetLeaderEpoch()
				if !visit(offset, record) {
					return false, nil
				}
				at.visited, at.visitedEpoch = offset+1, &epoch
			}
		}
		if records := message.GetRecords(); records != nil {
			at.offset, at.lastEpoch = records.GetNextOffset(), message.LastEpoch
		}
	}
}
