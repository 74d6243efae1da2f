package quorum

// The records that wait for a consumer's handler. All partitions share one stream, which a slow
// handler must neither block nor drain into memory. So a partition with a full inbox leaves the
// stream, and returns behind its last record.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
)

const consumeBatchBytes = 1 << 20

var (
	errAtEnd     = errors.New("the partition has reached its end")
	errInboxFull = errors.New("the inbox is full")
	errSnapshot  = errors.New("the log begins with a snapshot")
)

// missingRecords is [ErrRecordsGone] with its reason.
type missingRecords string

func (m missingRecords) Error() string { return ErrRecordsGone.Error() + "; " + string(m) }
func (missingRecords) Unwrap() error   { return ErrRecordsGone }

func logEndsAt(offset int64) missingRecords {
	return missingRecords(fmt.Sprintf("it ends at offset %d", offset))
}

// inbox is the reader of one partition. The multiplexer's goroutine fills it.
type inbox struct {
	tails *multiplexer
	at    partitionName
	// So many records fill it, as do consumeBatchBytes.
	recordsFull int
	// No record at or above it enters; may be nil.
	end *Position
	// If this is set, a start without a position goes on behind a snapshot, and calls it with the
	// snapshot's end.
	onSkip func(end int64)
	// Has a value if there may be news.
	changed chan struct{}
	// Only the taker sets it, and only while no feed runs.
	feed *feed

	mutex sync.Mutex
	// The entries, in blocks of at most recordsFull. One slice would be copied whenever it grows.
	blocks         [][]Entry
	records, bytes int
	// The part of these that the current message has brought.
	newRecords, newBytes int
	// The position before the first record, nil until it is known; and where the next feed starts.
	first *Position
	last  Position
	// The end of the feed.
	ended *Error
}

func (in *inbox) open(start Start) {
	in.first = start.position
	in.startFeed(start)
}

// startFeed must not be called while a feed runs.
func (in *inbox) startFeed(start Start) {
	in.ended = nil
	c := newTailCursor(start)
	// A time before the end of restored records starts at the first one, which needs a position too.
	c.restoredOffsets = c.restoredOffsets || start.time != nil
	// The member has worked, so its tails wait for a new signing key too.
	c.worked = true
	// The consumer has compared its position with the end of the log already.
	c.unproven = false
	in.feed = &feed{at: in.at, cursor: c, to: in, onMessage: in.messageEnd, onEnd: in.feedEnd,
		onCurrent: func() {
			if c.placed && c.snapshotEnd == nil {
				in.caughtUp(c.next)
			}
		}}
	in.tails.add(in.feed, 0)
}

func (in *inbox) close() { in.tails.remove(in.feed) }

// take never waits. It returns the failure of the feed only after all its records.
func (in *inbox) take(limit int) (entries []Entry, first *Position, _ *Error) {
	in.mutex.Lock()
	defer in.mutex.Unlock()
	entries = in.pop(limit)
	if in.ended != nil &&
		(in.ended.cause == errSnapshot || in.ended.cause == errInboxFull && !in.isFull(0, 0)) {
		in.startFeed(From(in.last))
	}
	if len(entries) > 0 {
		return entries, in.first, nil
	}
	return nil, in.first, in.ended
}

// pop removes the entries of a batch. The caller holds the mutex.
func (in *inbox) pop(limit int) []Entry {
	var parts [][]Entry
	for bytes := 0; len(in.blocks) > 0 && limit > 0 && bytes < consumeBatchBytes; {
		block, count := in.blocks[0], 0
		for ; count < min(limit, len(block)) && bytes < consumeBatchBytes; count++ {
			size := block[count].size()
			bytes, in.bytes = bytes+size, in.bytes-size
		}
		parts, limit = append(parts, slices.Clip(block[:count])), limit-count
		in.blocks[0], in.records = block[count:], in.records-count
		if count == len(block) {
			in.blocks = slices.Delete(in.blocks, 0, 1)
		}
	}
	if len(parts) == 1 {
		return parts[0]
	}
	return slices.Concat(parts...)
}

func (in *inbox) await(ctx context.Context) {
	select {
	case <-in.changed:
	case <-ctx.Done():
	}
}

// isFull leaves out so many records and bytes. The caller holds the mutex.
func (in *inbox) isFull(records, bytes int) bool {
	return in.records-records >= in.recordsFull || in.bytes-bytes >= consumeBatchBytes
}

func (in *inbox) signal() {
	select {
	case in.changed <- struct{}{}:
	default:
	}
}

func (in *inbox) entry(entry Entry) error {
	in.mutex.Lock()
	defer in.mutex.Unlock()
	if entry.Next.Offset == 0 {
		// A snapshot's records have no positions, so each failure would have to begin it again.
		return missingRecords(fmt.Sprintf("the group has no position, and a snapshot has replaced "+
			"the records below offset %d", orZero(in.feed.cursor.snapshotEnd)))
	}
	if in.first == nil {
		// Each epoch begins with a control record, so the record before has the same epoch.
		in.first = &Position{entry.Next.TopicID, entry.Offset, entry.Next.LastEpoch}
	}
	if in.end != nil && entry.Offset >= in.end.Offset {
		return errAtEnd
	}
	switch last := len(in.blocks) - 1; {
	case last < 0:
		in.blocks = append(in.blocks, nil)
	case len(in.blocks[last]) == in.recordsFull:
		in.blocks = append(in.blocks, make([]Entry, 0, in.recordsFull))
	}
	block, bytes := &in.blocks[len(in.blocks)-1], entry.size()
	*block, in.last = append(*block, entry), entry.Next
	in.records, in.bytes = in.records+1, in.bytes+bytes
	in.newRecords, in.newBytes = in.newRecords+1, in.newBytes+bytes
	return nil
}

func (in *inbox) reached(position Position) error {
	if in.end == nil || position.Offset < in.end.Offset {
		return nil
	}
	in.caughtUp(position)
	return errAtEnd
}

// caughtUp gives the first position of a partition without a record to read. An earlier one could
// lie below the first record, and would then be gone after a restore.
func (in *inbox) caughtUp(position Position) {
	in.mutex.Lock()
	defer in.mutex.Unlock()
	if in.first == nil {
		in.first = &position
		in.signal()
	}
}

func (in *inbox) reset(reset Reset) error {
	in.mutex.Lock()
	defer in.mutex.Unlock()
	switch {
	case in.first != nil:
		return missingRecords(reset.explain())
	case reset.Snapshot && in.onSkip != nil:
		in.last = Position{TopicID: in.feed.cursor.next.TopicID, Offset: reset.Offset}
		in.tails.client.logAsync(func() { in.onSkip(reset.Offset) })
		return errSnapshot
	}
	return nil
}

func (*inbox) snapshotData([]byte) error { return errUploaded }

func (*inbox) batchEnd() error { return nil }

// messageEnd does not count the newest message, so that a handler that keeps up never leaves.
func (in *inbox) messageEnd() error {
	in.mutex.Lock()
	defer in.mutex.Unlock()
	defer in.signal()
	full := in.newRecords > 0 && in.isFull(in.newRecords, in.newBytes)
	in.newRecords, in.newBytes = 0, 0
	if full {
		return errInboxFull
	}
	return nil
}

func (in *inbox) feedEnd(failure *Error) {
	in.mutex.Lock()
	defer in.mutex.Unlock()
	in.ended = failure
	in.signal()
}

func (r *Record) size() int {
	bytes := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		bytes += len(h.Name) + len(h.Value)
	}
	return bytes
}
