package quorum

// The way of a writer's appends into the log. The log knows a batch by its producer id, epoch and
// sequence, and takes it only if no sequence is missing before it. So a batch that may be in the
// log never gets another stamp, and the sequence of a refused batch is used again. This file
// decides the oldest batch of a writer, and ahead.go sends those that follow it.

import (
	"bytes"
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

// raise fences the attempts that may still arrive.
func (s *stamp) raise() {
	s.needsNewID = s.epoch == math.MaxInt32
	s.epoch, s.sequence = s.epoch+1, 0
}

// run works until the queue is empty.
func (w *Writer) run() {
	for resends := 0; ; {
		if w.concurrent {
			yieldWhileGrowing(&w.buffer.mutex, &w.queue)
		}
		f := w.take()
		if f == nil {
			return
		}
		ctx, cancel := context.WithDeadline(w.buffer.life, f.deadline())
		if failure := w.write(ctx, f); failure != nil {
			// A node whose answers contradict each other must not keep a processor busy.
			w.buffer.client.backOff(ctx, resends, w.describe(failure))
			resends++
		} else {
			resends = 0
		}
		cancel()
	}
}

// take returns the next oldest batch. It refuses the appends of the queue whose time is over.
func (w *Writer) take() *flight {
	b := w.buffer
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if v := &w.window; len(v.followers) > 0 {
		f := v.followers[0]
		v.followers = slices.Delete(v.followers, 0, 1)
		if !f.early.hasFailed() {
			w.sendAhead()
		}
		return f
	}
	for now := time.Now(); len(w.queue) > 0; {
		if b.life.Err() == nil && now.Before(w.queue[0].deadline) {
			break
		}
		ctx, cancel := context.WithDeadline(b.life, w.queue[0].deadline)
		w.fail(w.pop(1), interrupted(ctx, w.lastFailure).with(ErrRefused))
		cancel()
	}
	if len(w.queue) == 0 {
		w.queue, w.block, w.running = nil, nil, false
		return nil
	}
	return &flight{appends: w.popBatch()}
}

func (w *Writer) popBatch() []*Pending {
	count, bytes, records := 0, 0, 0
	for _, p := range w.queue {
		bytes, records = bytes+p.bytes, records+p.count
		full := bytes > w.buffer.options.BatchBytes || records > batchRecordsMax
		if count > 0 && (full || p.beginsBatch || p.apart || w.queue[0].apart) {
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
	w.queueBytes -= bytesOf(first)
	return first
}

func (w *Writer) requeue(appends []*Pending) {
	w.queue, w.queueBytes = append(appends, w.queue...), w.queueBytes+bytesOf(appends)
}

func bytesOf(appends []*Pending) (bytes int) {
	for _, p := range appends {
		bytes += p.bytes
	}
	return bytes
}

func (w *Writer) stampFlight(f *flight, id int64, epoch int32, sequence int64) {
	condition := orZero(f.appends[0].condition)
	entry := &pb.AppendBatchRequest_Partition{
		Partition: &w.at.index, ExpectedOffset: condition.offset, SameKeys: condition.sameKeys,
		LeaderEpoch: condition.leaderEpoch, Producer: &pb.ProducerStamp{
			ProducerId: &id, ProducerEpoch: &epoch, BaseSequence: &sequence}}
	// Protobuf sends unknown fields as they are.
	entry.ProtoReflect().SetUnknown(joinRecords(f.appends))
	f.try = attempt{at: w.at, topicID: w.topicID, entry: entry, bytes: bytesOf(f.appends)}
	for _, p := range f.appends {
		f.try.records += int64(p.count)
	}
	f.sentAt = time.Now()
}

// joinRecords copies nothing if the records are neighbours in a block. Otherwise it also moves each
// append's records into the result, so that they take memory only once.
func joinRecords(appends []*Pending) []byte {
	parts := [][]byte{appends[0].records}
	for _, p := range appends[1:] {
		last := &parts[len(parts)-1]
		if behind := (*last)[len(*last):cap(*last)]; len(behind) > 0 && &behind[0] == &p.records[0] {
			*last = (*last)[:len(*last)+len(p.records)]
		} else {
			parts = append(parts, p.records)
		}
	}
	if len(parts) == 1 {
		return parts[0]
	}
	joined := bytes.Join(parts, nil)
	rest := joined
	for _, p := range appends {
		p.records, rest = rest[:len(p.records)], rest[len(p.records):]
	}
	return joined
}

// write decides the appends of a batch. If it puts them back into the queue instead, for another
// stamp, it returns the reason, unless they only need batches of their own.
func (w *Writer) write(ctx context.Context, f *flight) *Error {
	if w.stamp.needsNewID {
		id, _, failure := w.buffer.client.initProducer(ctx, &pb.InitProducerRequest{})
		if failure != nil {
			return w.handleFailure(f.appends, failure.with(ErrRefused), verdict{})
		}
		w.stamp = stamp{identity: id}
	}
	if f.early == nil {
		w.stampFlight(f, w.stamp.id, w.stamp.epoch, w.stamp.sequence)
	}
	entry := f.try.entry
	committed, failure, indeterminate := w.deliver(ctx, f)
	if failure == nil {
		w.stamp.sequence += f.try.records
		if w.onCommit != nil {
			w.onCommit(entry.ProtoReflect().GetUnknown(), committed)
		}
		w.commit(f, committed)
		return nil
	}
	failure = failure.with(outcomeOf(failure, indeterminate, entry))
	unmet := failure.Is(ErrOffsetMismatch) || failure.Reason == "FENCED_LEADER_EPOCH"
	if entry.SameKeys && unmet && failure.outcome == ErrRefused && failure.cause == nil {
		failure.cause = ErrConflict
	}
	followers, before := w.takeFollowers(), w.stamp
	v := w.stamp.judge(failure, len(f.appends))
	if len(followers) > 0 && w.stamp == before {
		w.stamp.raise()
	}
	if failure.outcome == ErrRefused {
		w.recall(followers)
	} else {
		defer w.settleFollowers(followers)
	}
	return w.handleFailure(f.appends, failure, v)
}

// sendingContext limits all attempts of a batch. A transfer, or the queue behind one, could
// otherwise outlast the batch's time by minutes.
func (w *Writer) sendingContext(f *flight) (context.Context, context.CancelFunc) {
	return context.WithDeadline(w.buffer.life, f.deadline().Add(attemptTimeMin+answerGrace))
}

func attemptTimeUntil(deadline time.Time, limit time.Duration) time.Duration {
	return min(max(time.Until(deadline), attemptTimeMin), limit)
}

// deliver repeats a batch until it is committed, fails permanently, or its time is over. It reports
// whether an attempt may have reached the log.
func (w *Writer) deliver(
	ctx context.Context, f *flight,
) (_ *pb.AppendBatchResponse_Committed, _ *Error, indeterminate bool) {
	if f.early != nil {
		r := w.awaitEarly(f)
		if r.failure == nil {
			w.leader = r.committed.GetLeaderId()
			return r.committed, nil, false
		}
		// The failure may be due to the batches before this one, so it decides nothing.
		w.closeWindow(f)
		if indeterminate = r.failure.outcome == ErrUnknown; ctx.Err() != nil {
			return nil, interrupted(ctx, r.failure), indeterminate
		}
	}
	client, try := w.buffer.client, f.try
	sending, cancel := w.sendingContext(f)
	defer cancel()
	try.pace.transfer = try.bytes > promptBytesMax
	w.buffer.mutex.Lock()
	// A failing partition must not hold up the others.
	alone := w.lastFailure != nil
	w.buffer.mutex.Unlock()
	defer w.buffer.obstacles.clear(w)
	for failures := 0; ; failures++ {
		result := w.attemptOnce(sending, f, try, alone)
		w.leader = result.committed.GetLeaderId()
		failure := result.failure
		if failure == nil {
			return result.committed, nil, false
		}
		w.closeWindow(f)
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
		w.buffer.obstacles.note(w, w.at, failure)
		if !client.backOff(ctx, failures, w.describe(failure)) {
			return nil, interrupted(ctx, failure), indeterminate
		}
	}
}

func (w *Writer) attemptOnce(ctx context.Context, f *flight, try attempt, alone bool) result {
	node, limit := w.buffer.client.nodes.plan(w.leader)
	g := w.buffer.client.gathererOf(node)
	if try.timeout = attemptTimeUntil(f.deadline(), limit); alone {
		return g.sendAlone(ctx, try)
	}
	posted := g.post(try)
	if !f.sentAt.IsZero() && !w.named && !f.appends[0].apart {
		w.openWindow(posted)
	}
	return posted.await(ctx)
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
		// Only InitProducer gives a name its next epoch, and that would fence a successor.
		if s.named {
			return verdict{stop: true}
		}
		s.raise()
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
	w.requeue(batch)
	if !v.apart {
		w.lastFailure = failure
		return failure
	}
	for _, p := range batch {
		p.apart = true
	}
	return nil
}

func (w *Writer) commit(f *flight, answer *pb.AppendBatchResponse_Committed) {
	w.buffer.mutex.Lock()
	defer w.buffer.mutex.Unlock()
	if !w.named {
		w.window.noteCommit(f, answer.GetLeaderId())
	}
	w.lastFailure, w.concurrent = nil, len(f.appends)+len(w.queue) > 1
	offset := answer.GetBaseOffset()
	for _, p := range f.appends {
		p.offset, p.epoch = offset, answer.GetLeaderEpoch()
		offset += int64(p.count)
	}
	w.buffer.settle(f.appends, nil)
}
