package quorum

// The work of a consumer on one granted partition: load the position, then handle a batch and store
// its position, in turn.

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
)

const (
	leaseCheckInterval = 100 * time.Millisecond
	lossCheckTimeout   = 10 * time.Second
)

// consumption is one grant of one partition.
type consumption struct {
	*consumer
	shard *Shard
	at    partitionName
	// Ends when no further batch may start: at a stop, a revoke or a loss.
	reading context.Context
	// Ends only at a loss.
	acting context.Context
	// The position in the group's topic; nil if it has none.
	stored *Position
}

// work is the function of Lead.
func (k *consumer) work(ctx context.Context, shard *Shard) error {
	k.working.Add(1)
	defer k.working.Add(-1)
	reading, stopReading := context.WithCancel(ctx)
	defer stopReading()
	defer context.AfterFunc(k.running, stopReading)()
	// The shard's own context also ends at a revoke, but its buffer lives on until a loss.
	writing := shard.writer.buffer.life
	acting, lose := context.WithCancelCause(context.WithoutCancel(ctx))
	defer lose(nil)
	defer context.AfterFunc(writing, func() { lose(context.Cause(writing)) })()

	p := &consumption{consumer: k, shard: shard, at: partitionName{k.topic, shard.Partition()},
		reading: reading, acting: acting}
	failure := p.run()
	if failure == nil || writing.Err() != nil || failure.Is(ErrFenced) {
		return nil
	}
	failure = failure.during("consume " + p.at.String() + " in group " + k.group)
	if k.options.UntilEnd || isOfWholeTopic(failure) {
		k.fail(failure)
		return nil
	}
	// The text is the message, because the default logger would escape the command in an attribute.
	k.client.logger().Error(failure.Error(), "topic", k.topic, "partition", p.at.index)
	if k.options.OnError != nil {
		k.options.OnError(p.at.index, failure)
	}
	return errReported
}

// mayGoOn waits while the lease is over, because a renewal may be just about to arrive. The shard
// then stays owned, and nothing would start its work again. So false is final.
func (p *consumption) mayGoOn() bool {
	for !p.shard.Held() {
		if p.acting.Err() != nil || !sleep(p.reading, leaseCheckInterval) {
			return false
		}
	}
	return p.running.Err() == nil
}

func (p *consumption) run() *Error {
	in := newInbox(p.tails, p.at, p.options.BatchRecords)
	if p.options.UntilEnd {
		if p.at.index >= p.firstCount {
			p.finished.Store(p.at.index, p.shard.Token())
			return nil
		}
		in.end = &p.ends[p.at.index]
	}
	for p.at.index >= p.count.Load() {
		if !sleep(p.reading, time.Second) {
			return nil
		}
	}
	start, failure := p.load(orZero(in.end).TopicID)
	if failure != nil {
		return p.explain(failure)
	}
	in.open(start)
	defer in.close()
	for limit := 1; p.mayGoOn(); {
		entries, first, failure := in.take(limit)
		if p.stored == nil && first != nil {
			// Without a position, records could expire unnoticed.
			if failure := p.store(*first); failure != nil {
				return failure
			}
		}
		switch {
		case len(entries) > 0 && p.mayGoOn():
			if failure := p.process(entries); failure != nil {
				return failure
			}
			limit += min(limit, p.options.BatchRecords-limit)
		case failure != nil && failure.cause == errAtEnd:
			p.finished.Store(p.at.index, p.shard.Token())
			return nil
		case failure != nil:
			return p.explain(failure)
		case len(entries) == 0:
			in.await(p.reading)
		}
	}
	return nil
}

// load returns the start of the tail. The topic must have the given id, unless that is 0.
func (p *consumption) load(topicID uint64) (Start, *Error) {
	value, found := p.shard.Table().Get(p.topic)
	if !found && p.options.Start.latest && p.at.index >= p.firstCount {
		return Start{}, nil
	} else if !found {
		return p.options.Start, nil
	}
	position, err := parsePosition(value)
	if err != nil {
		return Start{}, &Error{Code: codes.FailedPrecondition, Message: fmt.Sprintf(
			"the stored value %.100q is no position: %v; %s", value, err, p.restartAdvice())}
	}
	p.stored = &position
	end, failure := p.client.endOf(p.reading, p.at, cmp.Or(position.TopicID, topicID), 0)
	var why string
	switch {
	case failure != nil:
		return Start{}, failure
	case position.Offset > end.Offset:
		// A tail would wait for that offset, and skip the records that arrive until then.
		why = fmt.Sprintf("it ends at offset %d", end.Offset)
	case end.LastEpoch > 0 && position.LastEpoch > end.LastEpoch:
		// The position is from another history. A follower would wait for that epoch permanently.
		why = fmt.Sprintf("it has only reached epoch %d", end.LastEpoch)
	default:
		return From(position), nil
	}
	return Start{}, cmp.Or(p.lossBelow(position), &Error{cause: missingRecords(why)})
}

// lossBelow returns a node's RECORDS_LOST for a position ahead of the log, or else nil.
func (p *consumption) lossBelow(position Position) *Error {
	if position.TopicID == 0 || position.LastEpoch == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(p.reading, lossCheckTimeout)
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

func (p *consumption) process(entries []Entry) *Error {
	// The handler may change the slice.
	first, next := entries[0].Offset, entries[len(entries)-1].Next
	last := next.Offset - 1
	err := p.handle(p.acting, Batch{p.at.index, entries, p.shard.Token()})
	switch {
	case err == nil:
		return p.store(next)
	case first == last:
		err = fmt.Errorf("the handler failed on offset %d: %w; to skip the record, run: "+
			"quorumctl put %s:%d %s '%s'", first, err, p.group, p.at.index, p.topic, formatPosition(next))
	default:
		err = fmt.Errorf("the handler failed on offsets %d to %d: %w", first, last, err)
	}
	return &Error{Code: codes.Aborted, cause: err}
}

func (p *consumption) store(position Position) *Error {
	if _, err := p.shard.Put(p.acting, p.topic, formatPosition(position)); err != nil {
		failure := *err.(*Error)
		failure.Message = "cannot store the position in the group's topic: " + failure.Message
		return &failure
	}
	p.stored = &position
	return nil
}

// explain adds the remedy to a failure to read. It returns nil if the reading was merely stopped.
func (p *consumption) explain(failure *Error) *Error {
	missing, isMissing := failure.cause.(missingRecords)
	if !p.mayGoOn() {
		return nil
	}
	if p.stored == nil || !isMissing && !failure.Is(ErrTopicReplaced) && !failure.Is(ErrRecordsLost) {
		return failure
	}
	gone := *failure
	gone.cause = fmt.Errorf("the position %s is gone", formatPosition(*p.stored))
	if isMissing {
		gone.Code, gone.Message = codes.OutOfRange, string(missing)
		gone.cause = fmt.Errorf("%w: %w", gone.cause, ErrRecordsGone)
	}
	advice := p.restartAdvice()
	if end, err := strconv.ParseInt(failure.Metadata["restored_end"], 10, 64); err == nil {
		advice = fmt.Sprintf("to continue at the restored end, run: quorumctl put %s:%d %s '%s'",
			p.group, p.at.index, p.topic, formatPosition(Position{p.stored.TopicID, end, 0}))
	}
	gone.Message += "; " + advice
	return &gone
}

func (p *consumption) restartAdvice() string {
	return fmt.Sprintf("to start again as a new group would, run: quorumctl delete %s:%d %s",
		p.group, p.at.index, p.topic)
}
