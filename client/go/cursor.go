package quorum

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

// reader gets the content of one partition in order. An error ends the reading.
type reader interface {
	entry(Entry) error
	reset(Reset) error
	snapshotData([]byte) error
	// batchEnd follows the last entry of each batch. It is not called inside a snapshot.
	batchEnd() error
	// reached says that the reader has everything below the position. It is not called inside a
	// snapshot or a batch.
	reached(Position) error
}

// cursor turns the messages of any number of streams into one sequence without a gap or a repeat.
// It makes no call itself, and takes messages as tailCodec has read them.
type cursor struct {
	start Start
	// Whether the reader can use positions among restored records.
	restoredOffsets bool
	// Its offset is valid only if placed is set. It stays at 0 inside a snapshot.
	next   Position
	placed bool
	// The position behind the last record that the reader has got. The log also has records of the
	// system, so next may be higher.
	delivered Position
	// Nil outside of a snapshot.
	snapshotEnd *int64
	resumeToken []byte
	// Whether the entries of this message have positions although they are part of a snapshot.
	restored bool
	// The content of the last snapshot.
	snapshotKind pb.SnapshotKind
	// The offset before which the reader stops; nil if it never does.
	end *int64
	// The header of the last batch, while the next message may bring more of its records.
	open *batchHeader
	// The leader epoch of the batch whose entries the reader is getting.
	batchEpoch int64
	// Whether any stream has brought a message.
	worked bool
	// Whether the start is a saved position, and no node has shown yet that the log reaches it.
	unproven bool
	// Whether the next stream must be linearizable, to tell that; and whether the newest one is.
	doubted, linearizable bool
}

// errDoubted asks for a new stream.
var errDoubted = errors.New("the node's log does not reach the saved position")

func logEndsAt(offset int64) error {
	return fmt.Errorf("%w; it ends at offset %d", ErrRecordsGone, offset)
}

// batchHeader is equal in all parts of a batch.
type batchHeader struct{ epoch, time, producer int64 }

func headerOf(batch *pb.RecordBatch) batchHeader {
	return batchHeader{batch.GetLeaderEpoch(), batch.BaseTimestampMs, batch.GetProducerId()}
}

func newCursor(start Start) *cursor {
	at := orZero(start.position)
	return &cursor{start: start, next: at, delivered: at, placed: start.position != nil}
}

// newTailCursor is for a caller that gets positions. An offset without a topic id may be one of the
// topic before its restore, so such a start keeps its reset.
func newTailCursor(start Start) *cursor {
	c := newCursor(start)
	c.restoredOffsets = start == Start{} || c.next.TopicID != 0
	c.unproven = c.next.TopicID != 0 || c.next.LastEpoch != 0
	return c
}

func (c *cursor) done() bool {
	return c.end != nil && c.placed && c.snapshotEnd == nil && c.next.Offset >= *c.end
}

// request returns the start and the end of the next stream.
func (c *cursor) request() *pb.TailRequest {
	r := &pb.TailRequest{TopicId: unlessZero(c.next.TopicID), LastEpoch: unlessZero(c.next.LastEpoch),
		RestoredOffsets: c.restoredOffsets, Linearizable: c.doubted}
	c.linearizable, c.doubted = c.doubted, false
	switch {
	case c.snapshotEnd != nil && len(c.resumeToken) > 0:
		r.Start = &pb.TailRequest_ResumeToken{ResumeToken: c.resumeToken}
	case c.placed:
		r.Start = &pb.TailRequest_Offset{Offset: c.next.Offset}
	case c.start.time != nil:
		r.Start = &pb.TailRequest_TimestampMs{TimestampMs: c.start.time.UnixMilli()}
	case c.start.latest:
		r.Start, r.Linearizable = &pb.TailRequest_Latest{Latest: true}, true
	default:
		r.Start = &pb.TailRequest_Earliest{Earliest: true}
	}
	if c.end != nil {
		r.End = &pb.TailRequest_EndOffset{EndOffset: *c.end}
	}
	return r
}

// mayRetry reports whether a new stream may recover from the failure of the last one, and prepares
// for it.
func (c *cursor) mayRetry(client *Client, failure *Error, heard bool) bool {
	if failure.Reason == "RECORDS_LOST" {
		return c.stepBack()
	}
	return client.retryable(failure) || renewable(failure, heard, c.worked)
}

// stepBack answers RECORDS_LOST. The lost records may all be the system's own, such as those of
// elections, so it returns to the last delivered record. It reports whether that is another place.
func (c *cursor) stepBack() bool {
	if c.snapshotEnd != nil || !c.placed || c.delivered.Offset >= c.next.Offset {
		return false
	}
	// The recovered log may be too short for the old end.
	c.next.Offset, c.next.LastEpoch, c.end = c.delivered.Offset, c.delivered.LastEpoch, nil
	return true
}

func (c *cursor) accept(message *pb.TailResponse, to reader) error {
	if message.GetReset_() != nil || len(message.ResumeToken) > 0 {
		c.resumeToken = message.ResumeToken
	}
	c.worked = true
	if err := c.checkStart(message); err != nil {
		return err
	}
	epoch := message.GetLastEpoch()
	var watermark *int64
	switch content := message.Message.(type) {
	case *pb.TailResponse_Records_:
		if err := c.acceptRecords(content.Records, to); err != nil {
			return err
		}
		c.advance(content.Records.NextOffset, epoch)
		// Without a watermark, nothing could tell that the batch is complete.
		watermark = cmp.Or(content.Records.HighWatermark, &c.next.Offset)
	case *pb.TailResponse_Progress_:
		c.next.TopicID = cmp.Or(c.next.TopicID, content.Progress.GetTopicId())
		c.advance(content.Progress.NextOffset, epoch)
		watermark = content.Progress.HighWatermark
	case *pb.TailResponse_Reset_:
		if err := c.acceptReset(content.Reset_, epoch, to); err != nil {
			return err
		}
	case *pb.TailResponse_SnapshotPiece_:
		return to.snapshotData(content.SnapshotPiece.Data)
	case *pb.TailResponse_SnapshotEnd_:
		end := c.snapshotEnd
		c.snapshotEnd = nil
		c.advance(end, c.next.LastEpoch)
		c.delivered = c.next
	}
	// A high watermark lies between two batches. That of a node that lags may lie below the position.
	if c.next.Offset > c.delivered.Offset || watermark != nil && *watermark == c.next.Offset {
		if err := c.closeBatch(to); err != nil {
			return err
		}
	}
	if !c.placed || c.snapshotEnd != nil || c.open != nil {
		return nil
	}
	return to.reached(c.next)
}

// checkStart refuses a saved position beyond the end of the log, because the stream would wait for
// it, and skip the records that arrive until then. The node may merely lag, so only a linearizable
// stream can tell. Other tails do without one, because it needs a leader.
func (c *cursor) checkStart(message *pb.TailResponse) error {
	switch progress := message.GetProgress(); {
	case !c.unproven:
	case progress == nil || progress.GetHighWatermark() >= c.next.Offset:
		c.unproven = false
	case progress.HighWatermark == nil || progress.Stalled != nil:
	case c.linearizable:
		return logEndsAt(*progress.HighWatermark)
	default:
		c.doubted = true
		return errDoubted
	}
	return nil
}

func (c *cursor) closeBatch(to reader) error {
	if c.open == nil {
		return nil
	}
	c.open = nil
	return to.batchEnd()
}

// acceptOwn takes a batch that this process has committed, without waiting for the stream. The
// stream's copy is dropped later, like any repeat. The batch must follow the position directly, and
// in the same epoch: only that proves that no recovery has replaced the records before it.
func (c *cursor) acceptOwn(records []byte, offset, epoch int64, to reader) error {
	if !c.placed || c.snapshotEnd != nil || c.open != nil ||
		c.next.Offset != offset || c.next.LastEpoch != epoch || epoch == 0 {
		return nil
	}
	batch := &pb.RecordBatch{BaseOffset: &offset, LeaderEpoch: &epoch}
	if err := unmarshalBatch(records, batch, tagAppended); err != nil {
		return err
	}
	if err := c.acceptBatch(batch, true, to); err != nil {
		return err
	}
	return to.reached(c.next)
}

// acceptRecords leaves the last batch open if it has no checksum, because it may have been cut.
func (c *cursor) acceptRecords(records *pb.TailResponse_Records, to reader) error {
	c.restored = c.restoredOffsets && records.NextOffset != nil
	for i, batch := range records.Batches {
		if err := c.acceptBatch(batch, batch.Crc != nil || i+1 < len(records.Batches), to); err != nil {
			return err
		}
	}
	return nil
}

func (c *cursor) acceptBatch(batch *pb.RecordBatch, ends bool, to reader) error {
	header := headerOf(batch)
	if c.open != nil && *c.open != header {
		if err := c.closeBatch(to); err != nil {
			return err
		}
	}
	c.batchEpoch = header.epoch
	base, batchTime, index := batch.GetBaseOffset(), time.UnixMilli(header.time), uint32(0)
	for _, chunk := range batch.Records {
		for data := chunk.Value; len(data) > 0; index++ {
			// The codec has checked the bounds of each record.
			_, _, record, size := firstField(data)
			data = data[size:]
			entry, delta := Entry{Time: batchTime}, index
			if err := entry.decode(record, &delta); err != nil {
				return err
			}
			entry.Offset = base + int64(delta)
			if !c.place(&entry, &header) {
				continue
			}
			if err := to.entry(entry); err != nil {
				return err
			}
		}
	}
	if !ends {
		return nil
	}
	return c.closeBatch(to)
}

// place moves behind an entry, and gives it that position. It returns false for a repeat, and for
// an entry behind the end.
func (c *cursor) place(entry *Entry, header *batchHeader) bool {
	offset := entry.Offset
	entry.Next.TopicID = c.next.TopicID
	switch {
	case c.snapshotEnd != nil && c.restored:
		entry.Next.Offset, entry.Next.LastEpoch = offset+1, header.epoch
	case c.snapshotEnd != nil:
	case c.placed && offset < c.next.Offset || c.end != nil && offset >= *c.end:
		return false
	default:
		c.next.Offset, c.next.LastEpoch, c.placed = offset+1, header.epoch, true
		c.delivered, entry.Next, c.open = c.next, c.next, header
	}
	return true
}

func (c *cursor) acceptReset(message *pb.TailResponse_Reset, epoch int64, to reader) error {
	reset := Reset{Offset: message.GetStartOffset()}
	c.next.Offset, c.next.LastEpoch, c.placed, c.snapshotEnd = reset.Offset, epoch, true, nil
	c.delivered, c.open = c.next, nil
	if snapshot := message.GetSnapshot(); snapshot != nil {
		reset = Reset{Offset: snapshot.GetEndOffset(), Snapshot: true}
		c.snapshotEnd, c.snapshotKind = &reset.Offset, message.Kind
	}
	return to.reset(reset)
}

// advance never moves back. An epoch is right only with its own offset, so a step without one
// forgets the old one.
func (c *cursor) advance(offset *int64, epoch int64) {
	if offset == nil || c.snapshotEnd != nil {
		return
	}
	if !c.placed || *offset > c.next.Offset || *offset == c.next.Offset && epoch != 0 {
		c.next.Offset, c.next.LastEpoch = *offset, epoch
	}
	if !c.placed || c.delivered.Offset == c.next.Offset {
		c.delivered = c.next
	}
	c.placed = true
}
