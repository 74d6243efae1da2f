package quorum

// KeyService.Batch at the scripted nodes, and the outcomes of a batch that fails.

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// shownBatch is the stream of operations that the test has got as calls.
type shownBatch struct {
	stream  grpc.ServerStream
	request pb.BatchRequest
	ending  chan error
}

func (b *shownBatch) end(err error) {
	b.ending <- err
	synctest.Wait()
}

// recode gives a message the type of another one with the same encoding.
func recode[To proto.Message](from proto.Message, to To) To {
	must(0, proto.Unmarshal(must(proto.Marshal(from)), to))
	return to
}

// resultMessage takes an error, or the operation's field in the text format.
func resultMessage(index int, answer any) *pb.BatchResponse {
	result := &pb.BatchResponse_Result{}
	if err, failed := answer.(error); failed {
		result.Outcome = &pb.BatchResponse_Result_Error{
			Error: recode(status.Convert(err).Proto(), &pb.BatchResponse_Status{})}
	} else {
		result = parse[pb.BatchResponse_Result](answer.(string))
	}
	result.Index = new(uint32(index))
	return &pb.BatchResponse{Results: []*pb.BatchResponse_Result{result}}
}

// showBatch shows each operation to the test like a call of its own.
func showBatch(stream grpc.ServerStream, calls chan<- keyCall) error {
	b := &shownBatch{stream: stream, ending: make(chan error, 1)}
	if err := stream.RecvMsg(&b.request); err != nil {
		return err
	}
	results := make(chan *pb.BatchResponse, len(b.request.Operations))
	for index, op := range b.request.Operations {
		call, field := keyCall{request: op.GetGet(), answers: make(chan any, 1), batch: b,
			limit: time.Duration(op.DeadlineMs) * time.Millisecond}, "get"
		if op.GetTxn() != nil {
			call.request, field = op.GetTxn(), "txn"
		} else if op.GetCommit() != nil {
			call.request, field = recode(op.GetCommit(), &pb.CommitRequest{}), "commit"
		}
		calls <- call
		go func() {
			select {
			case answer := <-call.answers:
				if text, ok := answer.(string); ok {
					answer = field + " {" + text + "}"
				}
				results <- resultMessage(index, answer)
			case <-stream.Context().Done():
			}
		}()
	}
	for range b.request.Operations {
		select {
		case result := <-results:
			_ = stream.SendMsg(result)
		case err := <-b.ending:
			return err
		case <-stream.Context().Done():
			return stream.Context().Err()
		}
	}
	return nil
}

// Batch serves only Gets.
func (k fakeKeys) Batch(r *pb.BatchRequest, stream pb.KeyService_BatchServer) error {
	var mutex sync.Mutex
	var operations sync.WaitGroup
	for index, op := range r.Operations {
		operations.Go(func() {
			var answer any = "get {}"
			if _, err := k.Get(stream.Context(), op.GetGet()); err != nil {
				answer = err
			}
			mutex.Lock()
			defer mutex.Unlock()
			_ = stream.Send(resultMessage(index, answer))
		})
	}
	operations.Wait()
	return nil
}

// busyKV has as many unanswered Gets as make further calls wait. A Get has the way of a Commit.
type busyKV struct {
	*KV
	t     *testing.T
	calls chan keyCall
	held  []keyCall
}

func busyTest(t *testing.T, test func(*testing.T, *busyKV), options ...grpc.DialOption) {
	synctest.Test(t, func(t *testing.T) {
		kv := &busyKV{t: t}
		kv.KV, kv.calls = keyPuppet(t, options...)
		for range openCallsMax {
			kv.get(t.Context(), "held")
			kv.held = append(kv.held, <-kv.calls)
		}
		test(t, kv)
	})
}

// start returns when the call waits.
func (kv *busyKV) start(call func() error) <-chan error {
	defer synctest.Wait()
	return inBackground(call)
}

func (kv *busyKV) get(ctx context.Context, key string) <-chan error {
	return kv.start(func() error { _, _, err := kv.Get(ctx, key); return err })
}

func (kv *busyKV) remove(ctx context.Context, key string) <-chan error {
	return kv.start(func() error { return kv.Delete(ctx, key, nil) })
}

func TestTheEndOfAStreamDecidesOnlyTheWritesWithoutAResult(t *testing.T) {
	for name, c := range map[string]struct {
		end error
		// The stamp of the second attempt, if there is one.
		again string
		want  error
	}{
		"broken":                {connectionLost, "2/0+", nil},
		"ended early":           {nil, "2/0+", nil},
		"refused":               {throttled, "2/0", nil},
		"refused for good":      {denied, "", ErrRefused},
		"invalid, with no word": {status.Error(codes.InvalidArgument, ""), "", ErrUnknown},
		"no conflict":           {nodeError(codes.Aborted, "CONDITION_FAILED"), "", ErrUnknown},
		"no Batch":              {status.Error(codes.Unimplemented, ""), "", errNoBatch},
		"no Batch, refused":     {refusal(codes.Unimplemented, "UNSUPPORTED"), "", errNoBatch},
	} {
		t.Run(name, func(t *testing.T) {
			busyTest(t, func(t *testing.T, kv *busyKV) {
				answered, open := kv.remove(t.Context(), "a"), kv.remove(t.Context(), "b")
				first, second := <-kv.calls, <-kv.calls
				expectEqual(t, second.stamp(), "2/0")
				first.answer(commitDone)
				second.batch.end(c.end)
				if c.again != "" {
					retry := <-kv.calls
					expectEqual(t, retry.stamp(), c.again)
					retry.answer(commitDone)
				}
				expectError(t, <-answered, nil)
				expectError(t, <-open, c.want)
				// The client does not take itself for a tenant.
				kv.remove(t.Context(), "c")
				expectEqual(t, (<-kv.calls).stamp(), "2/1")
			})
		})
	}
}

func TestTheResultOfAWriteIsJudgedLikeItsOwnCall(t *testing.T) {
	for _, c := range []struct{ answer, want any }{
		{conditionFalse, ErrConflict}, {denied, ErrRefused}, {neverKnown, ErrUnknown},
		{status.Error(codes.InvalidArgument, ""), ErrRefused},
		{commitDone + " duplicate: true", ErrUnknown}, {"", ErrUnknown},
	} {
		busyTest(t, func(t *testing.T, kv *busyKV) {
			done := kv.remove(t.Context(), "k")
			call := <-kv.calls
			expectEqual(t, call.batch != nil, true)
			call.answer(c.answer)
			expectError(t, <-done, c.want.(error))
		})
	}
}

func TestATenantsWritesAreGatheredAndNeverRepeatedInDoubt(t *testing.T) {
	busyTest(t, func(t *testing.T, kv *busyKV) {
		var writes []<-chan error
		for range openCallsMax + 1 {
			writes = append(writes, kv.remove(t.Context(), "k"))
		}
		for _, commit := range []keyCall{<-kv.calls, <-kv.calls, <-kv.calls} {
			commit.answer(status.Error(codes.Unimplemented, ""))
		}
		(<-kv.calls).answers <- txnDone
		alone := <-kv.calls
		gathered := <-kv.calls
		expectEqual(t, gathered.stamp(), "plain")
		alone.answer(txnDone)
		gathered.batch.end(connectionLost)
		expectError(t, <-writes[0], nil)
		expectError(t, <-writes[1], nil)
		expectError(t, <-writes[2], ErrUnknown)
		time.Sleep(time.Second)
		expectEqual(t, len(kv.calls), 0)
	})
}

func TestAMalformedResultAnswersNoGet(t *testing.T) {
	for _, results := range []string{
		`results {get {}}`, `results {index: 4294967295 get {}}`, `results {index: 0}`,
		`results {index: 0 txn {}}`, `results {index: 0 error {}}`,
		`results {index: 0 error {code: 14}} results {index: 0 get {}}`,
	} {
		busyTest(t, func(t *testing.T, kv *busyKV) {
			done := kv.get(t.Context(), "k")
			must(0, (<-kv.calls).batch.stream.SendMsg(parse[pb.BatchResponse](results)))
			(<-kv.calls).answer(denied)
			expectError(t, <-done, ErrAccessDenied)
		})
	}
}

func TestAGetNamesTheRemedyIfItsNodeLacksBatch(t *testing.T) {
	busyTest(t, func(t *testing.T, kv *busyKV) {
		done := kv.get(t.Context(), "k")
		(<-kv.calls).batch.end(status.Error(codes.Unimplemented, ""))
		expectEqual(t, strings.Contains(fmt.Sprint(<-done), "upgrade the nodes"), true)
	})
}

func TestAWriteThatNeverHadAStreamIsRefused(t *testing.T) {
	noStream := grpc.WithChainStreamInterceptor(func(ctx context.Context, _ *grpc.StreamDesc,
		_ *grpc.ClientConn, _ string, _ grpc.Streamer, _ ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		<-ctx.Done()
		return nil, status.FromContextError(ctx.Err()).Err()
	})
	busyTest(t, func(t *testing.T, kv *busyKV) {
		expectError(t, <-kv.remove(within(t, time.Second), "k"), ErrRefused, context.DeadlineExceeded)
		closed := kv.remove(t.Context(), "k")
		time.Sleep(10 * gatherWaitMax)
		kv.client.Close()
		expectError(t, <-closed, ErrRefused, ErrClosed)
	}, noStream)
}

func within(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	return ctx
}
