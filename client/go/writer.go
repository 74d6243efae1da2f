package quorum

import (
	"context"
	"slices"
	"time"
	"unicode/utf8"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
)

const (
	// gRPC would refuse a larger request without the promise that nothing was appended.
	appendBytesMax = messageBytesMax - 4<<10
)

// Writer appends to one partition for a producer. Each append is committed, [ErrRefused] or
// [ErrUnknown].
//
//   - Appends get into the log in the order of the calls.
//   - A failed Send ends the writer of a [NamedProducer] or a [Shard], so that nothing commits
//     behind a lost record. Other refusals end a writer only with [ProducerOptions.StopAtFailure].
//   - An append is in the log at most once, however often it was sent.
//   - The records of one append are in one batch, so the log has all of them or none.
//   - The writer ends with [ErrTopicReplaced] if the topic is restored or created again.
//
// Batches form without a timer: appends gather while the batches before them are on their way. A
// [Producer] keeps up to five in flight, so an outage beyond [ProducerOptions.Timeout] can leave
// five unknown. A [NamedProducer] and a [Shard] keep one. The batches for one leader share a
// request, so a partition that loses its majority delays the others once, by six seconds at most.
type Writer struct {
	buffer  *buffer
	at      partitionName
	topicID uint64
	// Whether it belongs to a named producer or a shard.
	named bool
	// Called with the buffer's mutex when the writer ends. May be nil.
	onEnd func(error)
	// Whether its token has worked for a member, so that a new signing key is worth waiting for.
	belongsToShard bool
	// Called with the records of each committed batch, before its appends return. May be nil.
	onCommit func([]byte, *pb.AppendBatchResponse_Committed)

	// The buffer's mutex guards these.
	queue      []*Pending
	queueBytes int
	// The free part of the newest block of records.
	block  []byte
	window window
	// Whether a goroutine works on the queue.
	running bool
	// The answer to all later appends; nil while the writer works.
	ended *Error
	// The failure that has ended the writer.
	endedBy *Error
	// The newest failed attempt since the last commit. It explains why appends wait.
	lastFailure *Error

	// Only the goroutine that works on the queue uses these.
	stamp stamp
	// The node that the last answer has named; 0 after a failure.
	leader int32
	// Whether several appends were open at the last commit.
	concurrent bool
}

// newWriter needs no call, so the identity may come from any source.
func newWriter(b *buffer, at partitionName, topicID uint64, id identity) *Writer {
	return &Writer{buffer: b, at: at, topicID: topicID, named: id.named, stamp: stamp{identity: id}}
}

// Send copies the records and returns without waiting for their outcome. It blocks only while the
// producer's buffer is full, and the context limits only that wait. A failure is logged unless
// [Pending.Wait], [Pending.Done], Flush or Close picks it up within a second.
func (w *Writer) Send(ctx context.Context, records ...Record) *Pending {
	return w.send(ctx, nil, records)
}

// send takes nil for a Send outside of any scope.
func (w *Writer) send(ctx context.Context, scope *Scope, records []Record) *Pending {
	w.buffer.firstSend.Do(w.buffer.enlist)
	return w.enqueue(ctx, &Pending{async: true, scope: scope}, records)
}

// Append waits until the records are committed. If the context ends before they are sent, they are
// refused. If it ends later, the error is [ErrUnknown], and the writer completes the batch before
// it sends the next one.
func (w *Writer) Append(ctx context.Context, records ...Record) (Committed, error) {
	return w.finish(ctx, w.enqueue(ctx, &Pending{}, records))
}

// AppendIf is like Append with a condition: the log must reach the offset, and have no record of a
// client at or above it. Otherwise it fails with [ErrOffsetMismatch]. Name the offset of the
// [Position] behind the last record that you have read.
func (w *Writer) AppendIf(ctx context.Context, offset int64, records ...Record) (Committed, error) {
	return w.finish(ctx, w.enqueue(ctx, pendingIfAt(offset), records))
}

func pendingIfAt(offset int64) *Pending {
	return &Pending{condition: &appendCondition{offset: &offset}, apart: true}
}

// Put appends a record that sets the value of a key. Nil counts as an empty value.
func (w *Writer) Put(ctx context.Context, key string, value []byte) (Committed, error) {
	return w.Append(ctx, rowRecord(key, value))
}

func rowRecord(key string, value []byte) Record {
	if value == nil {
		value = []byte{}
	}
	return Record{Key: []byte(key), Value: value}
}

// Delete appends a tombstone for a key.
func (w *Writer) Delete(ctx context.Context, key string) (Committed, error) {
	return w.Append(ctx, Record{Key: []byte(key)})
}

func (w *Writer) enqueue(ctx context.Context, p *Pending, records []Record) *Pending {
	b := w.buffer
	p.writer, p.deadline = w, time.Now().Add(b.options.Timeout)
	failure := p.measure(records)
	if failure == nil {
		failure = b.reserve(ctx, p)
	}
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if failure == nil {
		failure = w.ended
	}
	if failure == nil && !b.closed && !w.running {
		w.running = b.client.spawn(w.run)
	}
	if failure == nil && (b.closed || !w.running) {
		failure = &Error{Code: codes.Canceled, cause: ErrClosed}
	}
	if failure != nil {
		failure = w.describe(failure.with(ErrRefused))
		// The appends of the queue are older, so they go on. A closed writer refuses later ones anyway.
		if b.settle([]*Pending{p}, failure); !b.closed && w.endsAt(p) {
			w.end(failure)
		}
		return p
	}
	w.encode(p, records)
	b.addOpen(p)
	w.queue, w.queueBytes = append(w.queue, p), w.queueBytes+p.bytes
	w.sendAhead()
	return p
}

// awaitEarlier waits for the outcomes of the open appends. It returns the error that an append
// would get then, and unlike a flush leaves a failed Send unreported.
func (w *Writer) awaitEarlier(ctx context.Context) *Error {
	b := w.buffer
	for _, p := range b.openAppends() {
		p.await(ctx)
	}
	b.mutex.Lock()
	defer b.mutex.Unlock()
	switch {
	case w.ended != nil:
		return w.ended
	case b.life.Err() != nil:
		return interrupted(b.life, nil)
	case ctx.Err() != nil:
		return interrupted(ctx, w.lastFailure)
	case b.closed:
		return &Error{Code: codes.Canceled, cause: ErrClosed}
	}
	return nil
}

// measure refuses records that would spoil a whole request. The node judges all others.
func (p *Pending) measure(records []Record) *Error {
	if len(records) == 0 {
		return invalid("an append needs a record")
	}
	for _, record := range records {
		if slices.ContainsFunc(record.Headers, func(h Header) bool { return !utf8.ValidString(h.Name) }) {
			return invalid("a header name is not UTF-8")
		}
		if p.bytes += fieldSize(record.encodedSize()); p.bytes > appendBytesMax {
			return &Error{Code: codes.InvalidArgument, Reason: "RECORD_TOO_LARGE",
				Message: "the append exceeds the 16 MiB request limit"}
		}
	}
	p.count = len(records)
	return nil
}

// encode copies the records. Behind a full batch, they go into a block that becomes a batch without
// another copy. Neither a writer that keeps up nor a large append begins a block, because much of
// it would stay empty. A blocking append uses none, because it may be withdrawn, and its bytes
// would stay. The caller holds the mutex.
func (w *Writer) encode(p *Pending, records []Record) {
	batchBytes := w.buffer.options.BatchBytes
	backlog := p.async && w.queueBytes+p.bytes > batchBytes
	if backlog && len(w.block) < p.bytes && p.bytes <= batchBytes/8 {
		w.block, p.beginsBatch = make([]byte, batchBytes), true
	}
	if p.async && len(w.block) >= p.bytes {
		p.records, w.block = w.block[:0], w.block[p.bytes:]
	} else {
		p.records = make([]byte, 0, p.bytes)
	}
	for i := range records {
		p.records = records[i].appendTo(p.records)
	}
}

// finish waits for the outcome. If the context ends, it takes the append back if it still can.
func (w *Writer) finish(ctx context.Context, p *Pending) (Committed, error) {
	if p.await(ctx) {
		return p.outcome()
	}
	if failure := w.withdraw(ctx, p); failure != nil {
		return Committed{}, failure
	}
	return p.outcome()
}

// withdraw refuses an append that is still in the queue, because the context has ended. It returns
// nil if the append has its outcome now, and otherwise the error for the unknown one.
func (w *Writer) withdraw(ctx context.Context, p *Pending) *Error {
	w.buffer.mutex.Lock()
	defer w.buffer.mutex.Unlock()
	failure := interrupted(ctx, w.lastFailure)
	if i := slices.Index(w.queue, p); i >= 0 {
		w.queue, w.queueBytes = slices.Delete(w.queue, i, i+1), w.queueBytes-p.bytes
		w.fail([]*Pending{p}, failure.with(ErrRefused))
	} else if !p.settled.Load() {
		return w.describe(failure.with(ErrUnknown))
	}
	return nil
}

func (w *Writer) describe(failure *Error) *Error {
	return failure.during("append to " + w.at.String())
}

// fail decides appends that are not in the queue. The caller holds the mutex.
func (w *Writer) fail(appends []*Pending, failure *Error) {
	failure = w.describe(failure)
	w.buffer.settle(appends, failure)
	if slices.ContainsFunc(appends, w.endsAt) {
		w.stop(failure)
	}
}

// endsAt reports whether no append may commit behind this failed one. After the buffer's life none
// can, and each must fail with the cause of that end.
func (w *Writer) endsAt(p *Pending) bool {
	if w.buffer.life.Err() != nil {
		return false
	}
	return w.buffer.options.StopAtFailure || w.named && p.async
}

// end refuses all later appends because of a failure. The caller holds the mutex.
func (w *Writer) end(failure *Error) {
	if w.ended != nil {
		return
	}
	w.ended, w.endedBy = failure.with(ErrRefused), w.describe(failure)
	w.ended.cause = ErrEnded
	if w.onEnd != nil {
		w.onEnd(w.ended)
	}
}

// stop ends the writer, and also refuses its queue. The caller holds the mutex.
func (w *Writer) stop(failure *Error) {
	w.end(failure)
	w.fail(w.pop(len(w.queue)), w.ended)
}
