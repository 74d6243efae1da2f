package quorum

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
)

// playing returns a node whose streams are the scripts in turn. A step is a message, the error that
// ends the stream, or a channel to wait for. It notes the start of each stream.
func playing(starts *seen, scripts ...[]any) *scriptedLog {
	var played atomic.Int32
	return &scriptedLog{tail: func(r *pb.TailRequest, stream pb.LogService_TailServer) error {
		starts.add(fmt.Sprintf("%d%s@%d of %d",
			r.GetOffset(), r.GetResumeToken(), r.GetLastEpoch(), r.GetTopicId()))
		for _, step := range scripts[min(int(played.Add(1)), len(scripts))-1] {
			switch step := step.(type) {
			case *pb.TailResponse:
				_ = stream.Send(step)
			case error:
				return step
			case chan struct{}:
				<-step
			}
		}
		<-stream.Context().Done()
		return nil
	}}
}

func progressAt(offset, epoch int64) *pb.TailResponse {
	return &pb.TailResponse{LastEpoch: &epoch, Message: &pb.TailResponse_Progress_{
		Progress: &pb.TailResponse_Progress{NextOffset: &offset, TopicId: new(uint64(7))}}}
}

// endingAt is the first message of a node whose log ends there.
func endingAt(offset int64) *pb.TailResponse {
	return parse[pb.TailResponse](fmt.Sprintf("progress {high_watermark: %d}", offset))
}

func resetTo(reset *pb.TailResponse_Reset) *pb.TailResponse {
	return &pb.TailResponse{LastEpoch: new(int64(1)), Message: &pb.TailResponse_Reset_{Reset_: reset}}
}

func trimmedAt(offset int64) *pb.TailResponse {
	return resetTo(&pb.TailResponse_Reset{
		Point: &pb.TailResponse_Reset_StartOffset{StartOffset: offset}})
}

func snapshotUpTo(offset int64) *pb.TailResponse {
	return resetTo(&pb.TailResponse_Reset{
		Point: &pb.TailResponse_Reset_Snapshot{Snapshot: &pb.SnapshotId{EndOffset: &offset}}})
}

func inSnapshot(offset int64, key, value string) *pb.TailResponse {
	message := recordAt(offset, key, value)
	message.ResumeToken, message.LastEpoch, message.GetRecords().NextOffset = []byte(key), nil, nil
	return message
}

var (
	snapshotEnd = &pb.TailResponse{Message: &pb.TailResponse_SnapshotEnd_{}}
	piece       = &pb.TailResponse{Message: &pb.TailResponse_SnapshotPiece_{
		SnapshotPiece: &pb.TailResponse_SnapshotPiece{Data: []byte("state")}}}
	stopping = nodeError(codes.Unavailable, "SHUTTING_DOWN")
	lost     = nodeError(codes.DataLoss, "RECORDS_LOST")
)

var tailCases = map[string]struct {
	start   Start
	scripts [][]any
	keys    string
	err     error
	starts  string
}{
	"a new stream repeats nothing": {From(Position{7, 1, 1}), [][]any{
		{recordAt(1, "a", ""), progressAt(3, 2), nodeError(codes.Unavailable, "CREDENTIAL_EXPIRED")},
		{recordAt(1, "a", ""), recordAt(3, "b", ""), recordAt(10, "beyond", "")},
	}, "ab", nil, "1@1 of 7,3@2 of 7"},
	"a node that lags behind the position is left": {From(Position{7, 9, 1}), [][]any{
		{endingAt(3)}, {endingAt(10), recordAt(9, "a", "")},
	}, "a", nil, "9@1 of 7,9@1 of 7"},
	"a position beyond the leader's log is gone": {From(Position{7, 9, 1}), [][]any{{endingAt(3)}},
		"", ErrRecordsGone, "9@1 of 7,9@1 of 7"},
	"a mere offset is waited for": {FromOffset(9), [][]any{{endingAt(3), recordAt(9, "a", "")}},
		"a", nil, "9@0 of 0"},
	"a snapshot goes on at its token": {Start{}, [][]any{
		{snapshotUpTo(8), inSnapshot(2, "a", ""), stopping},
		{inSnapshot(5, "b", ""), snapshotEnd, stopping},
		{recordAt(9, "c", "")},
	}, "abc", nil, "0@0 of 0,0a@1 of 0,8@1 of 0"},
	"a reset after a record is an error": {Start{}, [][]any{
		{trimmedAt(2), recordAt(2, "a", ""), trimmedAt(9), recordAt(9, "b", "")},
	}, "a", ErrRecordsGone, "0@0 of 0"},
	"so is one at a given offset": {FromOffset(0), [][]any{{snapshotUpTo(8)}},
		"", ErrRecordsGone, "0@0 of 0"},
	"an uploaded snapshot is not skipped": {Start{}, [][]any{{snapshotUpTo(8), piece}},
		"", errUploaded, "0@0 of 0"},
	"lost records of the system do no harm": {FromOffset(0), [][]any{
		{recordAt(0, "a", ""), progressAt(4, 2), lost}, {recordAt(9, "b", "")},
	}, "ab", nil, "0@0 of 0,1@1 of 7"},
	"a lost record of the reader does": {FromOffset(0), [][]any{
		{recordAt(0, "a", ""), progressAt(4, 2), lost}, {lost},
	}, "a", ErrRecordsLost, "0@0 of 0,1@1 of 7"},
}

func TestTailHasNoGapAndNoRepeat(t *testing.T) {
	for name, c := range tailCases {
		t.Run(name, timeless(func(t *testing.T) {
			var starts seen
			log := playing(&starts, c.scripts...)
			log.end = 10
			options := &TailOptions{Start: c.start, UntilEnd: true}
			keys, last := "", error(nil)
			for entry, err := range scripted(t, log).Tail(patience(t), "t", 0, options) {
				keys, last = keys+string(entry.Key), err
			}
			if expectError(t, last, c.err); keys != c.keys {
				t.Errorf("got %q, want %q", keys, c.keys)
			}
			starts.expect(t, strings.Split(c.starts, ",")...)
		}))
	}
}

func TestTailTellsResetsAndSnapshotsInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var published seen
		options := &TailOptions{Start: FromOffset(1),
			OnReset:        func(reset Reset) error { published.add(reset); return nil },
			OnSnapshotData: func(data []byte) error { published.add(string(data)); return nil },
		}
		log := playing(&seen{}, []any{progressAt(1, 1), snapshotUpTo(8), piece,
			inSnapshot(3, "a", ""), snapshotEnd, recordAt(8, "b", "")})
		for entry, err := range scripted(t, log).Tail(patience(t), "t", 0, options) {
			if published.add(entry.Next, err); entry.Offset == 8 {
				break
			}
		}
		published.expect(t, "{8 true}", "state", "{7 0 0} <nil>", "{7 9 1} <nil>")
	})
}

func rowsOf(table *Table) (text string) {
	for key, value := range must(table.All()) {
		text += key + "=" + string(value) + " "
	}
	return text
}

func TestTableSwapsInASnapshotOnlyWhenItIsAsNewAsItsRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var changes seen
		begin := make(chan struct{})
		log := playing(&seen{}, []any{progressAt(0, 0),
			recordAt(1, "gone", "1"), recordAt(2, "same", "2"), recordAt(6, "new", "6"), begin,
			snapshotUpTo(5), inSnapshot(2, "same", "2"), inSnapshot(4, "new", "4"), snapshotEnd,
			recordAt(6, "new", "6"), recordAt(7, "new", "7"), recordAt(8, "skip", "8")})
		log.end = 7
		table := must(scripted(t, log).Table(patience(t), "t", 0, &TableOptions{
			OnChange: func(key string, value []byte) { changes.add(key, string(value), value == nil) },
			Keep:     func(key string) bool { return key != "skip" },
		}))
		changes.expect(t, "gone 1 false", "same 2 false", "new 6 false")
		close(begin)
		must(0, table.WaitFor(patience(t), Committed{Topic: "t", Next: Position{7, 9, 1}}))
		changes.expect(t, "gone  true", "new 7 false")
		if got := rowsOf(table); got != "new=7 same=2 " {
			t.Errorf("got %s", got)
		}
	})
}

func TestTableBeyondAnOffsetWaitsForItsEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		recovery := make(chan struct{})
		log := playing(&seen{}, []any{progressAt(0, 0), recordAt(6, "a", "6"), recovery, lost})
		log.end = 7
		table := must(scripted(t, log).Table(patience(t), "t", 0, nil))
		own := Committed{Topic: "t", Next: Position{7, 3, 2}}
		expectError(t, table.WaitFor(soon(t), own), context.DeadlineExceeded)
		expectError(t, table.WaitFor(soon(t), Committed{Topic: "t", Next: Position{8, 3, 1}}),
			ErrTopicReplaced)
		close(recovery)
		expectError(t, table.WaitFor(patience(t), own), ErrRecordsLost)
		<-table.Done()
		expectError(t, table.Err(), ErrRecordsLost)
	})
}

func TestTableIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := playing(&seen{}, []any{recordAt(0, "a", "1"), recordAt(1, "a", "2"), recordAt(2, "b", "")})
		log.end = 3
		var changes seen
		_, err := scripted(t, log).Table(patience(t), "t", 0, &TableOptions{BytesMax: 150,
			OnChange: func(key string, _ []byte) { changes.add(key) }})
		expectError(t, err, ErrTableFull)
		changes.expect(t, "a", "a")
	})
}

func TestFollowLeavesASilentNodeButNotASlowVisitor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var starts, visits seen
		log := playing(&starts, []any{}, []any{recordAt(0, "a", "")}, []any{recordAt(1, "b", "")})
		began := time.Now()
		must(0, Follow(patience(t), scripted(t, log).log, "t", 0, 0, func(at int64, _ *pb.Record) bool {
			visits.add(time.Since(began).Truncate(time.Second))
			time.Sleep(20 * time.Second)
			return at == 0
		}))
		visits.expect(t, "3s", "29s")
	})
}

func TestRetryLeavesASilentNodeAndOutwaitsASlowOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var limits seen
		slow := func(ctx context.Context, _ *pb.AppendRequest) (*pb.AppendResponse, error) {
			deadline, _ := ctx.Deadline()
			limits.add(time.Until(deadline))
			sleep(ctx, 5*time.Second)
			return &pb.AppendResponse{}, ctx.Err()
		}
		stamped := &pb.AppendRequest{Producer: &pb.ProducerStamp{}}
		must(Retry(patience(t), scripted(t, &scriptedLog{append: slow}).log.Append, stamped))
		limits.expect(t, "2s", "4s", "8s")
	})
}

// restoredAt is a record of a snapshot with its position.
func restoredAt(offset int64, key string) *pb.TailResponse {
	message := recordAt(offset, key, "")
	message.ResumeToken = []byte(key)
	return message
}

func TestATailHasPositionsAmongRestoredRecords(t *testing.T) {
	for start, want := range map[Start]Position{
		{}: {7, 5, 1}, From(Position{7, 0, 0}): {7, 5, 1},
		FromOffset(0): {7, 0, 0}, FromTime(time.UnixMilli(5)): {7, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := &scriptedLog{tail: func(r *pb.TailRequest, stream pb.LogService_TailServer) error {
				record := inSnapshot(4, "a", "")
				if r.RestoredOffsets {
					record = restoredAt(4, "a")
				}
				return errors.Join(stream.Send(progressAt(0, 0)), stream.Send(snapshotUpTo(9)),
					stream.Send(record))
			}}
			options := &TailOptions{Start: start, OnReset: func(Reset) error { return nil }}
			for entry, err := range scripted(t, log).Tail(t.Context(), "t", 0, options) {
				expectEqual(t, must(entry, err).Next, want)
				break
			}
		})
	}
}
