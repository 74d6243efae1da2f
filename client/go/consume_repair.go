package quorum

// The errors of a position that cannot be used, and the commands that repair it.

import (
	"context"
	"fmt"
	"strconv"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
)

// The time of a read that only improves an error.
const diagnosisTimeout = 10 * time.Second

// badPosition says why the stored value is no position.
type badPosition struct{ error }

// lossBelow returns a node's RECORDS_LOST for a position ahead of the log, or else nil.
func (p *consumption) lossBelow(position Position) *Error {
	if position.TopicID == 0 || position.LastEpoch == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(p.reading, diagnosisTimeout)
	defer cancel()
	_, failure := invoke(ctx, p.client, p.client.log.Read, &pb.ReadRequest{
		ClusterId: p.client.clusterID, Topic: p.topic, Partition: &p.at.index,
		Start:   &pb.ReadRequest_Offset{Offset: position.Offset},
		TopicId: &position.TopicID, LastEpoch: &position.LastEpoch, RestoredOffsets: true,
		MaxRecords: new(int64(1)), Linearizable: true})
	if failure == nil || !failure.Is(ErrRecordsLost) {
		return nil
	}
	return failure
}

// explain adds the remedy to a failure to read. It returns nil if the reading was merely stopped.
func (p *consumption) explain(failure *Error) *Error {
	if !p.mayGoOn() {
		return nil
	}
	explained := *failure
	missing, isMissing := failure.cause.(missingRecords)
	switch _, isBad := failure.cause.(badPosition); {
	case isBad:
		explained.cause = nil
		explained.Message = fmt.Sprintf("the stored value %.100q is no position: %v",
			p.storedBytes, failure.cause)
	case p.stored == nil:
		return failure
	case isMissing:
		explained.Code, explained.Message = codes.OutOfRange, string(missing)
		explained.cause = fmt.Errorf("the position %s is gone: %w",
			formatPosition(*p.stored), ErrRecordsGone)
	case failure.Is(ErrTopicReplaced), failure.Is(ErrRecordsLost):
		explained.cause = fmt.Errorf("the position %s is gone", formatPosition(*p.stored))
	default:
		return failure
	}
	explained.Message += "; " + p.repair(failure, isMissing)
	if p.reading.Err() != nil {
		return nil
	}
	return &explained
}

func (p *consumption) repair(failure *Error, isMissing bool) string {
	if end, err := strconv.ParseInt(failure.Metadata["restored_end"], 10, 64); err == nil {
		return p.advise("to continue at the restored end", Position{p.stored.TopicID, end, 0})
	}
	advice := startAgainAdvice
	if first := p.firstRetained(); first != nil {
		purpose := "to start at the first retained record, which repeats every record"
		if isMissing && first.Offset > p.stored.Offset {
			purpose = "to continue at the first retained record"
		}
		advice = p.advise(purpose, Position{TopicID: first.TopicID, Offset: first.Offset})
	}
	if failure.Is(ErrTopicReplaced) {
		return `if the topic was restored, carry the group over (` +
			`docs/consume.md, "Carry a group over a restore"); otherwise, ` + advice
	}
	return advice
}

func (p *consumption) advise(purpose string, position Position) string {
	return positionAdvice(purpose, p.shard.writer.at, p.topic, position, p.storedBytes)
}

// firstRetained returns where a new group would start, or nil if no node tells. The log's earliest
// offset would not do, because restored records lie below it.
func (p *consumption) firstRetained() *Position {
	ctx, cancel := context.WithTimeout(p.reading, diagnosisTimeout)
	defer cancel()
	in := p.newInbox()
	in.open(Start{})
	defer in.close()
	for ; ctx.Err() == nil; in.await(ctx) {
		if _, first, failure := in.take(0); first != nil || failure != nil {
			return first
		}
	}
	return nil
}
