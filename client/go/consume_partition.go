package quorum

// The work of a consumer on one granted partition: load the position, then handle a batch and store
// its position, in turn.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
)

const leaseCheckInterval = 100 * time.Millisecond

// consumption is one grant of one partition.
type consumption struct {
	*consumer
	shard *Shard
	at    partitionName
	// Ends when no further batch may start: at a stop, a revoke or a loss.
	reading context.Context
	// Ends only at a loss.
	acting context.Context
	// The position in the group's topic, nil if it has none.
	stored *Position
	// The position behind the batches that are handled but not stored, or nil; and when it is due.
	noted *Position
	due   time.Time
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
	failure = k.describeAt(p.at, failure)
	if isOfWholeTopic(failure) {
		k.fail(failure)
		return nil
	}
	if k.options.UntilEnd {
		k.setAside(shard, failure)
		return nil
	}
	k.logFailure(failure, "topic", k.topic, "partition", p.at.index)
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
	in := &inbox{tails: p.tails, at: p.at,
		recordsFull: max(p.options.BatchRecords, defaultBatchRecords), changed: make(chan struct{}, 1)}
	if p.options.UntilEnd {
		if p.at.index >= p.firstCount {
			p.finished.Store(p.at.index, p.shard.Token())
			return nil
		}
		var failure *Error
		if in.end, failure = p.awaitEnd(); in.end == nil || failure != nil {
			return failure
		}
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
	if start != (Start{}) && p.compacted.Load() {
		in.onSkip = func(end int64) {
			p.client.logger().Warn("quorum: the group has no position, and starts behind the snapshot, "+
				"which holds no changes", "partition", p.at.String(), "group", p.group, "offset", end)
		}
	}
	in.open(start)
	defer in.close()
	return p.drain(in)
}

// drain handles batches until a stop, a failure or the inbox's end.
func (p *consumption) drain(in *inbox) *Error {
	limit := &batchLimit{records: 1, recordsMax: p.options.BatchRecords, target: p.shard.timeout / 3}
	for {
		if goesOn := p.mayGoOn(); !goesOn || !time.Now().Before(p.due) {
			if failure := p.storeNoted(); failure != nil || !goesOn {
				return failure
			}
		}
		entries, first, failure := in.take(limit.records)
		if p.stored == nil && first != nil {
			// Without a position, records could expire unnoticed.
			if failure := p.store(*first); failure != nil {
				return failure
			}
		}
		switch {
		case len(entries) > 0 && p.mayGoOn():
			if failure := p.process(entries, limit); failure != nil {
				return failure
			}
		case failure != nil:
			return p.finish(failure)
		case len(entries) == 0:
			p.await(in)
		}
	}
}

// await waits for news, or until the noted position is due.
func (p *consumption) await(in *inbox) {
	ctx := p.reading
	if p.noted != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, p.due)
		defer cancel()
	}
	in.await(ctx)
}

// finish follows the end of the inbox. It stores first, so that a repair starts at the right place.
func (p *consumption) finish(ended *Error) *Error {
	if failure := p.storeNoted(); failure != nil {
		return failure
	}
	if ended.cause != errAtEnd {
		return p.explain(ended)
	}
	p.finished.Store(p.at.index, p.shard.Token())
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
		return Start{}, &Error{Code: codes.FailedPrecondition,
			cause: badPosition{fmt.Errorf("the stored value %.100q is no position: %w", value, err)}}
	}
	p.stored = &position
	end, failure := p.endOf(p.reading, p.at.index, cmp.Or(position.TopicID, topicID))
	var why missingRecords
	switch {
	case failure != nil:
		return Start{}, failure
	case position.Offset > end.Offset:
		// A tail would wait for that offset, and skip the records that arrive until then.
		why = logEndsAt(end.Offset)
	case end.LastEpoch > 0 && position.LastEpoch > end.LastEpoch:
		// The position is from another history. A follower would wait for that epoch permanently.
		why = missingRecords(fmt.Sprintf("it has only reached epoch %d", end.LastEpoch))
	default:
		return From(position), nil
	}
	return Start{}, &Error{cause: why}
}

// explain adds the remedy to a failure to read. It returns nil if the reading was merely stopped.
func (p *consumption) explain(failure *Error) *Error {
	if !p.mayGoOn() {
		return nil
	}
	explained, gone := *failure, "the earliest position is gone"
	if p.stored != nil {
		gone = fmt.Sprintf("the position %s is gone", formatPosition(*p.stored))
	}
	switch cause := failure.cause.(type) {
	case badPosition:
		explained.cause, explained.Message = nil, cause.Error()
	case missingRecords:
		explained.Code, explained.Message = codes.OutOfRange, string(cause)
		explained.cause = fmt.Errorf("%s: %w", gone, ErrRecordsGone)
	default:
		if p.stored == nil || !failure.Is(ErrTopicReplaced) && !failure.Is(ErrRecordsLost) {
			return failure
		}
		explained.cause = errors.New(gone)
	}
	explained.Message += repairAdvice(p.group, p.at)
	return &explained
}

func (p *consumption) process(entries []Entry, limit *batchLimit) *Error {
	// The handler may change the slice.
	first, next := entries[0].Offset, entries[len(entries)-1].Next
	last, began := next.Offset-1, time.Now()
	err := p.call(entries)
	if err == nil {
		limit.note(len(entries), time.Since(began))
		p.note(next)
		return nil
	}
	// The retries must advance to a bad record.
	switch unstored := p.storeNoted(); {
	case unstored != nil:
		unstored.Message += fmt.Sprintf("; before that, the handler failed on offset %d: %v", first, err)
		return unstored
	case first != last:
		err = fmt.Errorf("the handler failed on offsets %d to %d: %w", first, last, err)
	case p.running.Err() != nil || errors.Is(err, context.Canceled):
		// A stop says nothing about the record.
		err = fmt.Errorf("the handler failed on offset %d: %w", first, err)
	default:
		err = fmt.Errorf("the handler failed on offset %d: %w%s", first, err,
			skipAdvice(p.group, p.at, next.TopicID, first))
	}
	return &Error{Code: codes.Aborted, cause: err}
}

func (p *consumption) call(entries []Entry) error {
	defer time.AfterFunc(p.shard.timeout, func() {
		p.client.logger().Warn("quorum: a batch is still running after the group's lead.timeout.ms, "+
			"so a stop or a rebalance may repeat it", "partition", p.at.String(), "group", p.group)
	}).Stop()
	return p.handle(p.acting, Batch{p.at.index, entries, p.shard.Token()})
}

// note makes all partitions due at the same times, so that their stores share requests and fsyncs.
func (p *consumption) note(position Position) {
	if interval := p.options.StoreInterval; p.noted == nil && interval > 0 {
		now := time.Now()
		p.due = now.Add(interval - now.Sub(p.began)%interval)
	}
	p.noted = &position
}

// storeNoted drops the noted position even if it fails. After a loss, the shard refuses it.
func (p *consumption) storeNoted() *Error {
	if p.noted == nil {
		return nil
	}
	position := *p.noted
	p.noted = nil
	failure := p.store(position)
	if failure == nil {
		p.shard.progressed.Store(true)
	}
	return failure
}

func (p *consumption) store(position Position) *Error {
	if _, err := p.shard.Put(p.acting, p.topic, formatPosition(position)); err != nil {
		failure := *asError(err)
		failure.Message = "cannot store the position in the group's topic: " + failure.Message
		return &failure
	}
	p.stored = &position
	return nil
}
