package quorum

import (
	"cmp"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

// reader gets the content of one partition in order. An error ends the reading.
type reader interface {
	entry(Entry) error
	reset(Reset) error
	snapshotData([]byte) error
	// reached says that the reader has everything below the position. It is not called inside a
	// snapshot.
	reached(Position) error
}

// cursor turns the messages of any number of streams into one sequence without a gap or a repeat.
// It makes no call itself.
type cursor struct {
	start Start
	// Its offset is valid only if placed is set. It stays at 0 inside a snapshot.
	next   Position
	placed bool
	// The position behind the last record that the reader has got. The log also has records of the
	// system, so next may be higher.
	delivered Position
	// Nil outside of a snapshot.
	snapshotEnd *int64
	resumeToken []byte
	// The offset before which the reader stops; nil if it never does.
	end *int64
}

func newCursor(start Start) *cursor {
	at := orZero(start.position)
	return &cursor{start: start, next: at, delivered: at, placed: start.position != nil}
}

func (c *cursor) done() bool {
	return c.end != nil && c.placed && c.snapshotEnd == nil && c.next.Offset >= *c.end
}

// request returns the start and the end of the next stream.
func (c *cursor) request() *pb.TailRequest {
	r := &pb.TailRequest{TopicId: unlessZero(c.next.TopicID), LastEpoch: unlessZero(c.next.LastEpoch)}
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

// survives reports whether a new stream may mend the failure of the last one, and prepares for it.
func (c *cursor) survives(client *Client, failure *Error, heard bool) bool {
	if failure.Reason == "RECORDS_LOST" {
		return c.stepBack()
	}
	return client.passing(failure) || heard && isUnauthenticated(failure)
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
	epoch := message.GetLastEpoch()
	switch content := message.Message.(type) {
	case *pb.TailResponse_Records_:
		if err := c.acceptRecords(content.Records, to); err != nil {
			return err
		}
		c.advance(content.Records.NextOffset, epoch)
	case *pb.TailResponse_Progress_:
		c.next.TopicID = cmp.Or(c.next.TopicID, content.Progress.GetTopicId())
		c.advance(content.Progress.NextOffset, epoch)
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
	if !c.placed || c.snapshotEnd != nil {
		return nil
	}
	return to.reached(c.next)
}

func (c *cursor) acceptRecords(records *pb.TailResponse_Records, to reader) error {
	for _, batch := range records.Batches {
		for i, record := range batch.Records {
			offset := batch.GetBaseOffset() + int64(*cmp.Or(record.OffsetDelta, new(uint32(i))))
			entry := Entry{Record: recordOf(record, batch), Offset: offset,
				Next: Position{TopicID: c.next.TopicID}}
			if c.snapshotEnd == nil {
				if c.placed && offset < c.next.Offset || c.end != nil && offset >= *c.end {
					continue
				}
				c.advance(new(offset+1), batch.GetLeaderEpoch())
				c.delivered, entry.Next = c.next, c.next
			}
			if err := to.entry(entry); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *cursor) acceptReset(message *pb.TailResponse_Reset, epoch int64, to reader) error {
	reset := Reset{Offset: message.GetStartOffset()}
	c.next.Offset, c.next.LastEpoch, c.placed, c.snapshotEnd = reset.Offset, epoch, true, nil
	c.delivered = c.next
	if snapshot := message.GetSnapshot(); snapshot != nil {
		reset = Reset{Offset: snapshot.GetEndOffset(), Snapshot: true}
		c.snapshotEnd = &reset.Offset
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
