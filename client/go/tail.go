package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"
)

// Position is a place in a partition's log. Save all its fields together: the offset alone would
// not notice that the topic was replaced, or that a recovery has given up records.
type Position struct {
	// TopicID is not checked if it is 0.
	TopicID uint64
	// Offset is that of the next record, or a lower one.
	Offset int64
	// LastEpoch is the leader epoch of the record before the offset. It is not checked if it is 0.
	LastEpoch int64
}

// Entry is a committed record. In a tail or a consumer's batch, small records share blocks of
// 4 KiB. So if you keep only a few of them for long, copy their bytes.
type Entry struct {
	Record
	// Offset rises with each entry. It has gaps, because the system has records of its own.
	Offset int64
	// Next is where a later tail continues. Inside a snapshot its offset is 0, because a part of a
	// snapshot is no state to continue from. The restored records of a topic that is not compacted
	// do have positions, if the tail starts at the earliest record or at a position with a topic id.
	Next Position
}

// Start says where a tail begins. The zero value is the earliest record that the log has.
type Start struct {
	position *Position
	time     *time.Time
	latest   bool
}

// From starts at a saved position. To carry one over a restore, give it the restored topic's id.
// A position beyond the end of the log fails with [ErrRecordsGone].
func From(position Position) Start { return Start{position: &position} }

// FromOffset starts at an offset. If the log is shorter, the tail waits for it, and skips the
// records below it. So continue with [From] instead.
func FromOffset(offset int64) Start { return From(Position{Offset: offset}) }

// FromTime starts at the first batch that a leader has appended at or after that time.
func FromTime(t time.Time) Start { return Start{time: &t} }

// FromLatest starts behind all appends that are acknowledged when the loop begins.
func FromLatest() Start { return Start{latest: true} }

// Reset says that the log no longer has the reader's position.
type Reset struct {
	// Offset is where the log continues.
	Offset int64
	// Snapshot is set if a snapshot of the records below the offset comes first. The reader must
	// discard all that it has built from earlier records. Another reset may interrupt the snapshot.
	Snapshot bool
}

func (r Reset) explain() string {
	if r.Snapshot {
		return fmt.Sprintf("a snapshot stands for the records below offset %d", r.Offset)
	}
	return fmt.Sprintf("it continues at offset %d", r.Offset)
}

// TailOptions are the options of [Client.Tail].
type TailOptions struct {
	Start Start
	// UntilEnd ends the loop behind all appends that are acknowledged when it begins.
	UntilEnd bool
	// OnReset is called between two entries. Without it, a reset ends the loop with
	// [ErrRecordsGone], unless the tail starts at the earliest record and has brought nothing yet.
	OnReset func(Reset) error
	// OnSnapshotData gets the bytes of a snapshot that an application has uploaded, piece by piece.
	// Without it, such a snapshot ends the loop with an error.
	OnSnapshotData func([]byte) error
	// StaleOK stays with a node that cannot vouch for being current.
	StaleOK bool
}

// Tail returns the committed records of a partition in order, without a gap or a repeat. At the end
// of the log it waits for more. It goes on when nodes fail or a token expires, until the context
// ends. An error is the last value of the loop. The options may be nil.
//
// Each loop reads by itself, from the start, and leaves nothing behind when it ends.
func (c *Client) Tail(
	ctx context.Context, topic string, partition uint32, options *TailOptions,
) iter.Seq2[Entry, error] {
	at, o := partitionName{topic, partition}, orZero(options)
	return func(yield func(Entry, error) bool) {
		if failure := o.check(); failure != nil {
			yield(Entry{}, failure.during("tail "+at.String()))
			return
		}
		ctx, release := c.bind(ctx)
		defer release()
		to := &loop{options: o, yield: yield, fresh: o.Start == Start{}}
		s := &streams{client: c, at: at, cursor: newTailCursor(o.Start), to: to,
			untilEnd: o.UntilEnd, staleOK: o.StaleOK, heartbeat: 5 * time.Second}
		if failure := s.follow(ctx); failure != nil && failure.cause != errLeft {
			yield(Entry{}, failure.during("tail "+at.String()))
		}
	}
}

var (
	errLeft     = errors.New("the caller has left the loop")
	errUploaded = errors.New("the log begins with an uploaded snapshot")
)

// loop is the reader of a Tail.
type loop struct {
	options TailOptions
	yield   func(Entry, error) bool
	// Whether a reset cannot take anything from the caller.
	fresh bool
}

func (l *loop) entry(entry Entry) error {
	l.fresh = false
	if !l.yield(entry, nil) {
		return errLeft
	}
	return nil
}

func (l *loop) reset(reset Reset) error {
	if l.options.OnReset != nil {
		return l.options.OnReset(reset)
	}
	if l.fresh {
		return nil
	}
	if reset.Snapshot {
		return fmt.Errorf("%w; %s. If the topic was restored, start at a position with its topic id, "+
			"or at the earliest record", ErrRecordsGone, reset.explain())
	}
	return fmt.Errorf("%w; %s", ErrRecordsGone, reset.explain())
}

func (l *loop) snapshotData(data []byte) error {
	if l.options.OnSnapshotData == nil {
		return fmt.Errorf("%w; set OnSnapshotData", errUploaded)
	}
	l.fresh = false
	return l.options.OnSnapshotData(data)
}

func (*loop) batchEnd() error { return nil }

func (*loop) reached(Position) error { return nil }

// streams feeds a cursor from one Tail after the other.
type streams struct {
	client            *Client
	at                partitionName
	cursor            *cursor
	to                reader
	untilEnd, staleOK bool
	heartbeat         time.Duration
	// Whether the newest stream has brought a message of a node that is current.
	heard bool
	// The link of the last stream.
	last *link
	pace pace
}

// A stream counts as dead if its heartbeat is so late, unless it is a transfer.
const heartbeatDelayMax = 10 * time.Second

// follow returns nil only at the cursor's end. The error of the reader is the cause of its result.
func (s *streams) follow(ctx context.Context) *Error {
	var last *Error
	for failures := 0; ; failures++ {
		if s.untilEnd && s.cursor.end == nil {
			end, failure := s.client.endOf(ctx, s.at, s.cursor.next.TopicID, 0)
			if failure != nil {
				return failure
			}
			s.cursor.end = &end.Offset
			s.cursor.next.TopicID = cmp.Or(s.cursor.next.TopicID, end.TopicID)
		}
		failure := s.read(ctx)
		if s.heard {
			failures, last = 0, nil
		}
		switch {
		case failure == nil || failure.cause != nil:
			return failure
		case ctx.Err() != nil:
			return interrupted(ctx, last)
		case !s.cursor.mayRetry(s.client, failure, s.heard):
			return failure
		}
		last = failure
		if !s.client.backOff(ctx, failures, failure.during("tail "+s.at.String())) {
			return interrupted(ctx, last)
		}
	}
}

// read reads one stream until it breaks.
func (s *streams) read(ctx context.Context) (failure *Error) {
	// The first message is small, and shows whether the node works.
	s.heard, s.pace.transfer = false, false
	request := s.cursor.request()
	request.Topic, request.Partition, request.ClusterId = s.at.topic, &s.at.index, s.client.clusterID
	request.StaleOk, request.ProgressInterval = s.staleOK, durationpb.New(s.heartbeat)
	r := s.client.nodes.route(ctx, routeOptions{avoid: s.last, pace: s.pace})
	defer func() {
		r.close()
		if s.last, _ = r.taken(); failure != nil {
			s.pace.note(r, failure)
		}
	}()
	r.require(0, s.heartbeat+heartbeatDelayMax)
	stream, err := s.client.log.Tail(r.ctx, request, withTailCodec)
	if err != nil {
		return errorOf(r.statusOf(err))
	}
	for {
		message, err := stream.Recv()
		// The reader may take any time.
		r.heard()
		switch {
		case err == io.EOF && s.cursor.end != nil && s.cursor.snapshotEnd == nil:
			return nil
		case err == io.EOF:
			return &Error{Code: codes.Unavailable, Message: "the stream ended too early"}
		case err != nil:
			return errorOf(r.statusOf(err))
		}
		s.heard = s.heard || message.GetProgress().GetStalled() == nil
		s.pace.read(isBehind(message))
		r.setPace(s.pace)
		if err := s.cursor.accept(message, s.to); err == errDoubted {
			return &Error{Code: codes.Unavailable, Message: err.Error()}
		} else if err != nil {
			return &Error{Code: codes.Aborted, cause: err}
		}
		if s.cursor.done() {
			return nil
		}
		r.require(s.heartbeat, s.heartbeat+heartbeatDelayMax)
	}
}
