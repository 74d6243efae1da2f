package quorum

// The safety rules of Machine, against a scripted node. machine_snapshots_test.go uses a real one.

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
)

// journal is a state that lists each command with its time.
type journal struct {
	text      string
	positions []Token
}

func (j *journal) SetPosition(at Token) { j.positions = append(j.positions, at) }

func (j *journal) Apply(command []byte, now time.Time) any {
	if string(command) == "panic" {
		panic("a bug")
	}
	j.text += fmt.Sprintf("%s@%d ", command, now.UnixMilli())
	return j.text
}

func (j *journal) Snapshot() func(io.Writer) error {
	text := j.text
	return func(to io.Writer) error {
		if strings.HasPrefix(text, "unwritable") {
			panic("a bug")
		}
		if strings.HasPrefix(text, "slow") {
			time.Sleep(time.Minute)
		}
		_, err := io.WriteString(to, text)
		return err
	}
}

func (j *journal) Restore(from io.Reader) error {
	text, err := io.ReadAll(from)
	if string(text) == "unreadable" {
		return errors.ErrUnsupported
	}
	j.text = string(text)
	return err
}

// exchange is a call that waits for the test's response, which is a text message or an error.
type exchange[Request any] struct {
	request  *Request
	response chan any
}

func (e exchange[Request]) answer(response any) {
	e.response <- response
	synctest.Wait()
}

func relay[Answer, Request any](
	ctx context.Context, to chan exchange[Request], request *Request,
) (*Answer, error) {
	e := exchange[Request]{request, make(chan any, 1)}
	to <- e
	select {
	case response := <-e.response:
		if err, failed := response.(error); failed {
			return nil, err
		}
		return parse[Answer](response.(string)), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// rig is a machine with its node. The log of topic 7 begins at offset 1, in epoch 1.
type rig struct {
	*scriptedLog
	scriptedAdmin
	t       *testing.T
	machine *Machine
	state   journal
	starts  seen
	steps   chan any
	appends chan exchange[pb.AppendBatchRequest]
	uploads chan exchange[pb.UploadSnapshotRequest]
	// The fields of the partition in a response of ListOffsets.
	offsets    atomic.Value
	leaderless atomic.Bool
}

func (r *rig) DescribeTopic(
	context.Context, *pb.DescribeTopicRequest,
) (*pb.DescribeTopicResponse, error) {
	return parse[pb.DescribeTopicResponse](`topic {topic_id: 7 partition_count: 1
		config {key: "cleanup.policy" value: "snapshot"}}`), nil
}

func (r *rig) ListOffsets(
	context.Context, *pb.ListOffsetsRequest,
) (*pb.ListOffsetsResponse, error) {
	if r.leaderless.Load() {
		return nil, nodeError(codes.Unavailable, "LEADER_NOT_AVAILABLE")
	}
	return parse[pb.ListOffsetsResponse](
		fmt.Sprintf("topics {topic_id: 7 partitions {%s}}", r.offsets.Load())), nil
}

func (r *rig) UploadSnapshot(stream pb.LogService_UploadSnapshotServer) error {
	answer, err := relay[pb.UploadSnapshotResponse](stream.Context(), r.uploads, must(stream.Recv()))
	if err != nil {
		return err
	}
	return stream.SendAndClose(answer)
}

func (r *rig) Tail(request *pb.TailRequest, stream pb.LogService_TailServer) error {
	r.starts.add(fmt.Sprintf("%d@%d", request.GetOffset(), request.GetLastEpoch()))
	for {
		select {
		case step := <-r.steps:
			if err, failed := step.(error); failed {
				return err
			}
			_ = stream.Send(parse[pb.TailResponse](step.(string)))
		case <-stream.Context().Done():
			return nil
		}
	}
}

func withRig(t *testing.T, snapshotBytes int64, test func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{scriptedLog: &scriptedLog{}, t: t, steps: make(chan any),
			appends: make(chan exchange[pb.AppendBatchRequest], 100),
			uploads: make(chan exchange[pb.UploadSnapshotRequest], 100)}
		r.batch = func(ctx context.Context, a *pb.AppendBatchRequest) (*pb.AppendBatchResponse, error) {
			return relay[pb.AppendBatchResponse](ctx, r.appends, a)
		}
		r.offsets.Store("")
		server := grpc.NewServer()
		pb.RegisterLogServiceServer(server, r)
		pb.RegisterAdminServiceServer(server, r)
		healthpb.RegisterHealthServer(server, healthOf(healthpb.HealthCheckResponse_SERVING))
		client := network{}.serve(t, "first:1", server).connect(t)
		options := &MachineOptions{SnapshotBytes: snapshotBytes}
		r.machine = must(client.Machine(patience(t), "t", 0, &r.state, options))
		r.play("progress {next_offset: 1} last_epoch: 1")
		test(t, r)
	})
}

// play sends messages of the tail, or ends its stream with an error.
func (r *rig) play(steps ...any) {
	for _, step := range steps {
		r.steps <- step
		synctest.Wait()
	}
}

func (r *rig) shows(want string) {
	r.t.Helper()
	expectError(r.t, r.machine.View(func() error {
		if r.state.text != want {
			return fmt.Errorf("the state is %q, want %q", r.state.text, want)
		}
		return nil
	}), nil)
}

func (r *rig) uploadsNothing() {
	r.t.Helper()
	if time.Sleep(3 * time.Second); len(r.uploads) > 0 {
		r.t.Fatalf("got the upload %v", (<-r.uploads).request)
	}
}

// propose returns the append of a command, its key, and a function that waits for its outcome.
func (r *rig) propose(text string) (exchange[pb.AppendBatchRequest], string, func() (any, error)) {
	var result any
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = r.machine.Propose(patience(r.t), []byte(text))
		done <- err
	}()
	call := <-r.appends
	records := call.request.Topics[0].Partitions[0].Records
	if len(records) != 1 || records[0].TimestampMs != nil || string(records[0].Value) != text {
		r.t.Errorf("a command must be one record without a time: %v", records)
	}
	return call, string(records[0].Key), func() (any, error) { err := <-done; return result, err }
}

const committedAt1 = `topics {topic: "t"
	partitions {partition: 0 committed {base_offset: 1 leader_epoch: 1}}}`

// command is a whole batch of one record.
func command(offset, ms int64, key, value string) string {
	return fmt.Sprintf(`records {high_watermark: 99 batches {crc: 1 base_offset: %d leader_epoch: 1
		base_timestamp_ms: %d records {key: %q value: %q}}}`, offset, ms, key, value)
}

func cutCommand(offset int64, value string) string {
	return strings.Replace(command(offset, 0, "", value), "crc: 1", "", 1)
}

// image pins the stored format, for an offset and a time below 128.
func image(end, ms byte, text string) string {
	zeros := strings.Repeat("\x00", 7)
	content := "QuorumM1" + zeros + string(end) + zeros + string(ms) + text
	return fmt.Sprintf("%s%s", content, sha256.Sum256([]byte(content)))
}

func download(kind string, end int64, bytes string, records ...any) []any {
	return append(append([]any{
		fmt.Sprintf("reset {snapshot {end_offset: %d} kind: SNAPSHOT_KIND_%s} last_epoch: 1", end, kind),
		fmt.Sprintf("snapshot_piece {data: %q}", bytes)}, records...), "snapshot_end {}")
}

func TestMachineTimeNeverDecreasesAndSurvivesASnapshot(t *testing.T) {
	withRig(t, 0, func(t *testing.T, r *rig) {
		r.play(command(1, 20, "", "a"), command(2, 10, "", "b"))
		r.shows("a@20 b@20 ")
		r.play(download("UPLOADED", 9, image(9, 50, "old "))...)
		r.play(command(9, 40, "", "c"))
		r.shows("old c@50 ")
	})
}

func TestMachineTimePassesOnlyByCommands(t *testing.T) {
	withRig(t, 0, func(t *testing.T, r *rig) {
		time.Sleep(time.Minute)
		r.shows("")
		call, key, outcome := r.propose("")
		call.answer(committedAt1)
		r.play(command(1, 60, key, ""))
		must(outcome())
		r.shows("@60 ")
	})
}

func TestMachineFindsACommandThatOvertakesItsResponse(t *testing.T) {
	withRig(t, 0, func(t *testing.T, r *rig) {
		first, key, outcome := r.propose("a")
		r.play(command(1, 5, key, "a"), command(2, 5, "other", "b"))
		first.answer(nodeError(codes.Unavailable, "COMMIT_UNKNOWN"))
		second := <-r.appends
		if a, b := first.request.Topics[0].String(), second.request.Topics[0].String(); a != b {
			t.Errorf("the log cannot recognize %s as a retry of %s", b, a)
		}
		second.answer(committedAt1)
		if result := must(outcome()); result != "a@5 " {
			t.Errorf("got %q", result)
		}
	})
}

func TestMachineKeepsTheOutcomesOfAProposalApart(t *testing.T) {
	recovered := "progress {next_offset: 5} last_epoch: 1000000000000001"
	for _, c := range []struct {
		response any
		steps    []any
		want     error
	}{
		{refusal(codes.InvalidArgument, "RECORD_TOO_LARGE"), nil, ErrRefused},
		{nodeError(codes.Unavailable, "COMMIT_UNKNOWN"), nil, ErrUnknown},
		{committedAt1, nil, ErrUnknown},
		{committedAt1, []any{recovered}, ErrUnknown},
		{committedAt1, []any{"reset {start_offset: 9}"}, ErrUnknown},
		{committedAt1, download("UPLOADED", 2, image(2, 0, "a")), ErrResultLost},
	} {
		withRig(t, 0, func(t *testing.T, r *rig) {
			call, _, outcome := r.propose("a")
			// The writer repeats a refused request of a shared stream as a call of its own.
			if call.answer(c.response); len(r.appends) > 0 {
				(<-r.appends).answer(c.response)
			}
			r.play(c.steps...)
			_, err := outcome()
			for _, kind := range []error{ErrRefused, ErrUnknown, ErrResultLost} {
				if errors.Is(err, kind) != (kind == c.want) {
					t.Errorf("got %v, want only %v", err, c.want)
				}
			}
		})
	}
}

func TestMachineSyncWaitsForOffsetAndEpoch(t *testing.T) {
	withRig(t, 0, func(t *testing.T, r *rig) {
		for _, c := range [][2]string{
			{"latest_offset: 2 leader_epoch: 1", command(1, 0, "", "a")},
			{"latest_offset: 2 leader_epoch: 2", "progress {next_offset: 3} last_epoch: 2"},
		} {
			r.offsets.Store(c[0])
			done := make(chan error, 1)
			go func() { done <- r.machine.Sync(patience(t)) }()
			if time.Sleep(time.Second); len(done) > 0 {
				t.Errorf("Sync has not waited for %s", c[0])
			}
			r.play(c[1])
			must(0, <-done)
		}
	})
}

func TestMachineSyncStopsWaitingForALeaderWhenTheMachineStops(t *testing.T) {
	withRig(t, 0, func(t *testing.T, r *rig) {
		r.leaderless.Store(true)
		done := make(chan error, 2)
		for range cap(done) {
			go func() { done <- r.machine.Sync(t.Context()) }()
		}
		synctest.Wait()
		if r.play("reset {start_offset: 9}"); len(done) < cap(done) {
			t.Error("Sync still waits")
		}
		for range cap(done) {
			expectError(t, <-done, ErrRecordsGone)
		}
	})
}

func TestMachineCapturesBetweenBatchesOnceTheLogOutgrowsTheSnapshot(t *testing.T) {
	withRig(t, 1, func(t *testing.T, r *rig) {
		long := strings.Repeat("x", 100)
		r.play(cutCommand(1, "a"))
		r.shows("")
		r.uploadsNothing()
		r.play(command(2, 0, "", long), cutCommand(3, "c"))
		probe := <-r.uploads
		if h := probe.request.Header; h.GetEndOffset() != 3 || h.GetLastEpoch() != 1 ||
			h.GetTopicId() != 7 || len(probe.request.Data) > 0 {
			t.Errorf("got %v", probe.request)
		}
		probe.answer("position: 0 last_epoch: 1")
		call := <-r.uploads
		if got := string(call.request.Data); got != image(3, 0, "a@0 "+long+"@0 ") {
			t.Errorf("got %q", got)
		}
		call.answer("adopted: true last_epoch: 1")
		r.play("progress {next_offset: 5} last_epoch: 1")
		r.uploadsNothing()
		r.play(command(5, 0, "", "d"))
		if len(r.uploads) != 1 {
			t.Error("the second snapshot is missing")
		}
	})
}

func TestMachineAsksForThePositionAfterAFailedPiece(t *testing.T) {
	withRig(t, 1, func(t *testing.T, r *rig) {
		r.play(command(1, 0, "", "a"))
		(<-r.uploads).answer("position: 0 last_epoch: 1")
		(<-r.uploads).answer(stopping)
		expectEqual(t, len((<-r.uploads).request.Data), 0)
	})
}

func TestMachineWaitsForTheUploadOfAnotherInstance(t *testing.T) {
	withRig(t, 1, func(t *testing.T, r *rig) {
		busy := nodeError(codes.Aborted, "SNAPSHOT_SUPERSEDED")
		r.play(cutCommand(1, "a"), command(2, 0, "", "b"))
		(<-r.uploads).answer(busy)
		(<-r.uploads).answer(busy)
		r.offsets.Store("earliest_offset: 1")
		r.uploadsNothing()
	})
}

func TestMachineAppliesRestoredRecordsAfterTheBytes(t *testing.T) {
	record := strings.Replace(command(6, 1, "", "a"), "key:", "timestamp_ms: 70 key:", 1)
	for bytes, want := range map[string]string{image(5, 50, "old "): "old a@70 ", "": "a@70 "} {
		withRig(t, 0, func(t *testing.T, r *rig) {
			steps := download("RESTORED", 9, bytes, record)
			r.play(steps[:3]...)
			r.shows("")
			r.play(steps...)
			r.shows(want)
		})
	}
}

func TestMachineTellsThePositionOfRestoredAndLaterCommands(t *testing.T) {
	withRig(t, 0, func(t *testing.T, r *rig) {
		inEpoch := func(epoch string, offset int64) string {
			return strings.Replace(command(offset, 1, "", "a"), "leader_epoch: 1", "leader_epoch: "+epoch, 1)
		}
		r.play(download("RESTORED", 9, "", inEpoch("2", 4), inEpoch("3", 6))...)
		r.play(inEpoch("1005", 10))
		must(0, r.machine.View(func() error {
			expectEqual(t, fmt.Sprint(r.state.positions), "[{2 4} {3 6} {1005 10}]")
			return nil
		}))
	})
}

func TestMachineNeverMovesBack(t *testing.T) {
	withRig(t, 0, func(t *testing.T, r *rig) {
		r.play(command(5, 0, "", "a"), cutCommand(6, "b"))
		r.play(download("UPLOADED", 20, "a part")[:2]...)
		r.play(download("UPLOADED", 3, "")[0], command(6, 0, "", "b"))
		r.shows("a@0 b@0 ")
		r.starts.expect(t, "0@0", "6@1")
	})
}

func TestMachineStopsIfItsSnapshotWriterPanics(t *testing.T) {
	withRig(t, 1, func(t *testing.T, r *rig) {
		r.play(command(1, 0, "", "unwritable"))
		r.uploadsNothing()
		if err := r.machine.Err(); !strings.Contains(fmt.Sprint(err), "a bug") {
			t.Errorf("got %v, want the panic", err)
		}
	})
}

func TestMachineNamesItsFailureWhileItStillWritesASnapshot(t *testing.T) {
	withRig(t, 1, func(t *testing.T, r *rig) {
		r.play(command(1, 0, "", "slow"))
		r.play(command(2, 0, "", "panic"))
		expectEqual(t, strings.Contains(fmt.Sprint(r.machine.Err()), "a bug"), true)
	})
}

func TestMachineStopsAndNamesTheCause(t *testing.T) {
	sound := image(9, 0, "state")
	for cause, steps := range map[string][]any{
		"RECORDS_LOST":          {lost},
		"may have discarded":    {"reset {snapshot {end_offset: 9}} last_epoch: 1000000000000001"},
		"TOPIC_REPLACED":        {nodeError(codes.FailedPrecondition, "TOPIC_REPLACED")},
		"offset 9 were deleted": {"reset {start_offset: 9}"},
		"a bug":                 {command(2, 0, "", "panic")},
		"SHA-256":               download("UPLOADED", 9, strings.Replace(sound, "state", "stale", 1)),
		"does not match":        download("RESTORED", 9, sound[:len(sound)-1]),
		"lacks the header":      download("UPLOADED", 9, ""),
		"the state of offset 9": download("UPLOADED", 12, sound),
		"unsupported":           download("UPLOADED", 9, image(9, 0, "unreadable")),
	} {
		withRig(t, 1, func(t *testing.T, r *rig) {
			r.play(command(1, 0, "", "a"))
			probe := <-r.uploads
			r.play(steps...)
			_, refused := r.machine.Propose(t.Context(), nil)
			expectError(t, refused, ErrRefused)
			for _, err := range []error{r.machine.Err(), r.machine.Sync(t.Context()), refused} {
				if !strings.Contains(fmt.Sprint(err), cause) {
					t.Errorf("got %v, want %s", err, cause)
				}
			}
			probe.answer("position: 0 last_epoch: 1")
			r.uploadsNothing()
			viewed := r.machine.View(func() error { return io.EOF })
			expectEqual(t, strings.Contains(fmt.Sprint(viewed), cause), true)
			r.machine.staleOK = true
			r.shows("a@0 ")
			expectError(t, r.machine.View(func() error { return io.EOF }), io.EOF)
		})
	}
}

func TestMachineStopsIfItsUploadCanNeverSucceed(t *testing.T) {
	for _, cause := range []error{ErrRecordsLost, ErrTopicReplaced, ErrWrongPolicy} {
		withRig(t, 1, func(t *testing.T, r *rig) {
			r.play(command(1, 0, "", "a"))
			(<-r.uploads).answer(nodeError(codes.FailedPrecondition, cause.Error()))
			expectError(t, r.machine.Err(), cause)
		})
	}
}
