package quorum

// The way of a writer's appends into the log. The log knows a batch by its producer id, epoch and
// sequence, and takes it only if no sequence is missing before it. So a batch that may be in the
// log never gets another stamp, and the sequence of a refused batch is used again. A writer has one
// batch on its way at a time.

import (
	"context"
	"math"
	"slices"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

const (
	// A node takes 100,000 records in a batch.
	batchRecordsMax = 50_000
	// A shorter attempt would often end with an unknown outcome.
	attemptTimeMin = time.Second
)

type identity struct {
	id    int64
	epoch int32
	named bool
}

// stamp is what the next batch carries.
type stamp struct {
	identity
	sequence int64
	// The partition refuses the id, so the writer needs a new one.
	needsNewID bool
}

// run works until the queue is empty.
func (w *Writer) run() {
	for resends := 0; ; {
		if w.concurrent {
			yieldWhileGrowing(&w.buffer.mutex, &w.queue)
		}
		batch := w.take()
		if batch == nil {
			return
		}
		ctx, cancel := context.WithDeadline(w.buffer.life, batch[len(batch)-1].deadline)
		if failure := w.write(ctx, batch); failure != nil {
			// A node whose answers contradict each other must not keep a processor busy.
			w.buffer.client.backOff(ctx, resends, w.describe(failure))
			resends++
		} else {
			resends = 0
		}
		cancel()
	}
}

// take refuses the appends whose time is over, and returns the next batch.
func (w *Writer) take() []*Pending {
	b := w.buffer
	b.mutex.Lock()
	defer b.mutex.Unlock()
	for now := time.Now(); len(w.queue) > 0; {
		if b.life.Err() == nil && now.Before(w.queue[0].deadline) {
			break
		}
		ctx, cancel := context.WithDeadline(b.life, w.queue[0].deadline)
		w.fail(w.pop(1), interrupted(ctx, w.lastFailure).with(ErrRefused))
		cancel()
	}
	if len(w.queue) == 0 {
		w.queue, w.running = nil, false
		return nil
	}
	count, bytes, records := 0, 0, 0
	for _, p := range w.queue {
		bytes, records = bytes+p.bytes, records+len(p.records)
		full := bytes > b.options.BatchBytes || records > batchRecordsMax
		if count > 0 && (full || p.apart || w.queue[0].apart) {
			break
		}
		count++
	}
	return w.pop(count)
}

func (w *Writer) pop(count int) []*Pending {
	first := slices.Clone(w.queue[:count])
	clear(w.queue[:count])
	w.queue = w.queue[count:]
	return first
}

// write decides the appends of a batch. If it puts them back into the queue instead, for another
// stamp, it returns the reason, unless they only need batches of their own.
func (w *Writer) write(ctx context.Context, batch []*Pending) *Error {
	if w.stamp.needsNewID {
		id, _, failure := w.buffer.client.initProducer(ctx, &pb.InitProducerRequest{})
		if failure != nil {
			return w.handleFailure(batch, failure.with(ErrRefused), verdict{})
		}
		w.stamp = stamp{identity: id}
	}
	next := w.stamp
	entry := &pb.AppendBatchRequest_Partition{
		Partition: &w.at.index, ExpectedOffset: batch[0].expected, SameKeys: batch[0].sameKeys,
		LeaderEpoch: batch[0].leaderEpoch, Producer: &pb.ProducerStamp{
			ProducerId: &next.id, ProducerEpoch: &next.epoch, BaseSequence: &next.sequence}}
	bytes := 0
	for _, p := range batch {
		entry.Records = append(entry.Records, p.records...)
		bytes += p.bytes
	}
	committed, failure, indeterminate := w.deliver(ctx, attempt{
		at: w.at, topicID: w.topicID, entry: entry, bytes: bytes})
	if failure == nil {
		w.stamp.sequence += int64(len(entry.Records))
		if w.onCommit != nil {
			w.onCommit(entry.Records, committed)
		}
		w.commit(batch, committed)
		return nil
	}
	failure = failure.with(outcomeOf(failure, indeterminate, entry))
	unmet := failure.Is(ErrOffsetMismatch) || failure.Reason == "FENCED_LEADER_EPOCH"
	if entry.SameKeys && unmet && failure.outcome == ErrRefused && failure.cause == nil {
		failure.cause = ErrConflict
	}
	return w.handleFailure(batch, failure, w.stamp.judge(failure, len(batch)))
}

// deliver repeats a batch until it is committed, fails permanently, or its time is over. It reports
// whether an attempt may have reached the log.
func (w *Writer) deliver(
	ctx context.Context, try attempt,
) (_ *pb.AppendBatchResponse_Committed, _ *Error, indeterminate bool) {
	client := w.buffer.client
	deadline, _ := ctx.Deadline()
	// A transfer, or the queue behind one, could otherwise outlast the batch's time by minutes.
	sending, cancel := context.WithDeadline(w.buffer.life, deadline.Add(attemptTimeMin+answerGrace))
	defer cancel()
	try.pace.transfer = try.bytes > promptBytesMax
	w.buffer.mutex.Lock()
	// A failing partition must not hold up the others.
	alone := w.lastFailure != nil
	w.buffer.mutex.Unlock()
	for failures := 0; ; failures++ {
		node, limit := client.nodes.plan(w.leader)
		try.timeout = min(max(time.Until(deadline), attemptTimeMin), limit)
		result := client.gathererOf(node).send(sending, try, alone)
		w.leader = result.committed.GetLeaderId()
		failure := result.failure
		if failure == nil {
			return result.committed, nil, false
		}
		if r := result.route; r != nil {
			// A node that is cut off from its peers answers probes, but would hold the retry too.
			try.avoid, _ = r.taken()
			// The batches of a large request still share the link when each has a call of its own.
			try.pace.transfer = try.pace.transfer || r.currentPace().transfer
			try.pace.note(r, failure)
		}
		indeterminate = indeterminate || failure.outcome == ErrUnknown
		retryable := client.retryable(failure) || renewable(failure, false, w.belongsToShard)
		if result.shared && !retryable && w.buffer.life.Err() == nil {
			// The stream or another batch may be the cause. A call of its own tells.
			alone = true
			continue
		}
		if !retryable && w.buffer.life.Err() == nil {
			return nil, failure, indeterminate
		}
		alone = alone || !result.shared || failure.outcome == ErrUnknown
		w.buffer.mutex.Lock()
		w.lastFailure = failure
		w.buffer.mutex.Unlock()
		if !client.backOff(ctx, failures, w.describe(failure)) {
			return nil, interrupted(ctx, failure), indeterminate
		}
	}
}

// outcomeOf judges all attempts of a batch together, by the last failure.
func outcomeOf(last *Error, indeterminate bool, entry *pb.AppendBatchRequest_Partition) error {
	switch {
	case last.outcome != ErrRefused:
		return ErrUnknown
	case last.Reason == "OUT_OF_ORDER_SEQUENCE" &&
		last.number("expected_sequence") > entry.Producer.GetBaseSequence():
		// The log has records with these sequences, in a batch that it no longer remembers.
		return ErrUnknown
	case last.Reason == "OFFSET_MISMATCH" && !entry.SameKeys &&
		last.number("log_end") > entry.GetExpectedOffset():
		// A committed record refuses every attempt that may still arrive. It is not of this batch,
		// because the log looks for duplicates first. A record of another key proves nothing.
		return ErrRefused
	case last.Reason == "FENCED_LEADER_EPOCH" && last.Metadata["log_end"] != "":
		// The leader has committed in a later epoch without the batch, so no attempt can commit.
		return ErrRefused
	case indeterminate:
		return ErrUnknown
	}
	return ErrRefused
}

// verdict says how a writer goes on after a failed batch.
type verdict struct {
	// The appends go back into the queue. With apart, each gets a batch of its own.
	resend, apart bool
	// The writer ends.
	stop bool
}

// judge also prepares the stamp for the next batch.
func (s *stamp) judge(failure *Error, appends int) verdict {
	refused := failure.outcome == ErrRefused
	switch reason := failure.Reason; {
	case reason == "TOPIC_REPLACED":
		return verdict{stop: true}
	case reason == "PRODUCER_FENCED" || reason == "UNKNOWN_PRODUCER":
		s.needsNewID = !s.named
		return verdict{stop: s.named, resend: refused && !s.named}
	case !refused || reason == "OUT_OF_ORDER_SEQUENCE":
		// The next epoch fences attempts that may still arrive. Only InitProducer gives one to a
		// name, and that would fence a successor.
		if s.named {
			return verdict{stop: true}
		}
		s.needsNewID = s.epoch == math.MaxInt32
		s.epoch, s.sequence = s.epoch+1, 0
		return verdict{resend: refused}
	case reason == "RECORD_TOO_LARGE" || reason == "INVALID_REQUEST":
		return verdict{resend: appends > 1, apart: true}
	}
	return verdict{}
}

func (w *Writer) handleFailure(batch []*Pending, failure *Error, v verdict) *Error {
	w.buffer.mutex.Lock()
	defer w.buffer.mutex.Unlock()
	if !v.resend || w.ended != nil {
		w.fail(batch, failure)
		if v.stop && w.buffer.life.Err() == nil {
			w.stop(failure)
		}
		return nil
	}
	w.queue = append(batch, w.queue...)
	if !v.apart {
		w.lastFailure = failure
		return failure
	}
	for _, p := range batch {
		p.apart = true
	}
	return nil
}

func (w *Writer) commit(batch []*Pending, answer *pb.AppendBatchResponse_Committed) {
	w.buffer.mutex.Lock()
	defer w.buffer.mutex.Unlock()
	w.lastFailure, w.concurrent = nil, len(batch)+len(w.queue) > 1
	next := Position{w.topicID, answer.GetBaseOffset(), answer.GetLeaderEpoch()}
	for _, p := range batch {
		first := next.Offset
		next.Offset += int64(len(p.records))
		w.buffer.settle(p, Committed{w.at.topic, w.at.index, first, next}, nil)
	}
}
