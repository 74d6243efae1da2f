package quorum

// KV with scripted nodes.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
)

// keyCall is a call that waits for the test.
type keyCall struct {
	request proto.Message
	// Each is an error, or a message in the text format.
	answers chan any
	// Nil unless it is an operation of a batch.
	batch *shownBatch
	// The operation's deadline_ms.
	limit time.Duration
}

// answer returns when the client has done all that follows.
func (c keyCall) answer(answers ...any) {
	for _, answer := range answers {
		c.answers <- answer
	}
	synctest.Wait()
}

// showingKeyCalls makes a node show each call about keys to the test.
func showingKeyCalls(calls chan<- keyCall) grpc.ServerOption {
	return grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(stream)
		if method == pb.KeyService_Batch_FullMethodName {
			return showBatch(stream, calls)
		}
		pair := map[string][]proto.Message{
			pb.KeyService_Get_FullMethodName:       {&pb.GetKeyRequest{}, &pb.GetKeyResponse{}},
			pb.KeyService_List_FullMethodName:      {&pb.ListRequest{}, &pb.ListResponse{}},
			pb.KeyService_Txn_FullMethodName:       {&pb.TxnRequest{}, &pb.TxnResponse{}},
			pb.KeyService_Watch_FullMethodName:     {&pb.WatchRequest{}, &pb.WatchResponse{}},
			pb.CommitService_Commit_FullMethodName: {&pb.CommitRequest{}, &pb.CommitResponse{}},
			pb.KeyService_Lock_FullMethodName:      {&pb.LockRequest{}, &pb.LockResponse{}},
		}[method]
		call := keyCall{request: pair[0], answers: make(chan any, 99)}
		if err := stream.RecvMsg(call.request); err != nil {
			return err
		}
		calls <- call
		for more := true; more; more = method == pb.KeyService_Watch_FullMethodName {
			select {
			case answer := <-call.answers:
				if err, failed := answer.(error); failed {
					return err
				}
				must(0, prototext.Unmarshal([]byte(answer.(string)), pair[1]))
				_ = stream.SendMsg(pair[1])
			case <-stream.Context().Done():
				return stream.Context().Err()
			}
		}
		return nil
	})
}

// keyPuppet returns a KV with such a node.
func keyPuppet(t *testing.T, options ...grpc.DialOption) (*KV, chan keyCall) {
	calls := make(chan keyCall, 999)
	server := grpc.NewServer(showingKeyCalls(calls))
	pb.RegisterLogServiceServer(server, &scriptedLog{})
	pb.RegisterAdminServiceServer(server, scriptedAdmin{})
	nodes := network{}.serve(t, "first:1", server)
	return nodes.connect(t, append(options, WithDirect())...).KV("t"), calls
}

func inBackground(call func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- call() }()
	return done
}

func expectEqual[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

// stamp is "ID/COUNTER", with a "+" for a retry, or "plain".
func (c keyCall) stamp() string {
	commit, stamped := c.request.(*pb.CommitRequest)
	if !stamped {
		return "plain"
	}
	return fmt.Sprintf("%d/%d%s", *commit.Producer.ProducerId, *commit.Producer.ProducerEpoch,
		map[bool]string{true: "+"}[commit.Retry])
}

const (
	txnDone    = `entries {leader_epoch: 2 offset: 9} topic_id: 7`
	commitDone = `txn {` + txnDone + `}`
)

var (
	connectionLost = status.Error(codes.Unavailable, "")
	conditionFalse = refusal(codes.Aborted, "CONDITION_FAILED", "condition", "0")
	topicRestored  = refusal(codes.FailedPrecondition, "TOPIC_REPLACED")
	neverKnown     = nodeError(codes.Unavailable, "COMMIT_UNKNOWN", "final", "true")
)

func TestTheAttemptsAndOutcomeOfAWriteOfKeys(t *testing.T) {
	duplicate, unserved := commitDone+" duplicate: true", status.Error(codes.Unimplemented, "")
	fenced := refusal(codes.FailedPrecondition, "PRODUCER_FENCED")
	retrying := grpc.WithDefaultServiceConfig(`{"methodConfig": [{"retryPolicy": {"maxAttempts": 3,
		"initialBackoff": "0.1s", "maxBackoff": "1s", "backoffMultiplier": 1,
		"retryableStatusCodes": ["UNAVAILABLE"]}, "name": [{"service": "quorum.v1.CommitService"}]}]}`)
	for name, c := range map[string]struct {
		answers []any
		// The last one is that of the next write.
		stamps string
		want   error
	}{
		"refused first":       {[]any{throttled, commitDone}, "1/0 1/0 1/1", nil},
		"lost answer":         {[]any{connectionLost, throttled, duplicate}, "1/0 1/0+ 1/0+ 1/1", nil},
		"conflict":            {[]any{conditionFalse}, "1/0 1/1", ErrConflict},
		"settled conflict":    {[]any{connectionLost, conditionFalse}, "1/0 1/0+ 1/1", ErrConflict},
		"denied":              {[]any{denied}, "1/0 1/1", ErrRefused},
		"denied in doubt":     {[]any{connectionLost, denied}, "1/0 1/0+ 1/1", ErrUnknown},
		"final":               {[]any{neverKnown}, "1/0 1/1", ErrUnknown},
		"proxy's retry":       {[]any{duplicate}, "1/0 2/0", ErrUnknown},
		"fenced":              {[]any{fenced, commitDone}, "1/0 2/0 2/1", nil},
		"fenced in doubt":     {[]any{connectionLost, fenced}, "1/0 1/0+ 1/1", ErrUnknown},
		"restored":            {[]any{topicRestored, commitDone}, "1/0 1/0 1/1", nil},
		"restored in doubt":   {[]any{connectionLost, topicRestored}, "1/0 1/0+ 1/1", ErrUnknown},
		"no Commit":           {[]any{unserved, throttled, txnDone}, "1/0 plain plain plain", nil},
		"no Commit, and lost": {[]any{unserved, connectionLost}, "1/0 plain plain", ErrUnknown},
		"no Commit in doubt":  {[]any{connectionLost, unserved}, "1/0 1/0+ 1/1", ErrUnknown},
		"malformed":           {[]any{""}, "1/0 1/1", ErrUnknown},
	} {
		for _, config := range []grpc.DialOption{grpc.EmptyDialOption{}, retrying} {
			t.Run(name, timeless(func(t *testing.T) {
				kv, calls := keyPuppet(t, config)
				var stamps []string
				write := func(answers ...any) error {
					done := inBackground(func() error { return errorIn(kv.Put(t.Context(), "k", nil, nil)) })
					for _, answer := range answers {
						call := <-calls
						if stamps = append(stamps, call.stamp()); answer == commitDone && call.stamp() == "plain" {
							answer = txnDone
						}
						call.answer(answer)
					}
					return <-done
				}
				expectError(t, write(c.answers...), c.want)
				expectError(t, write(commitDone), nil)
				expectEqual(t, strings.Join(stamps, " "), c.stamps)
			}))
		}
	}
}

func TestWritesTryCommitAgainAfterAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, calls := keyPuppet(t)
		write := func(answers ...any) (stamps string) {
			done := inBackground(func() error { return kv.Delete(t.Context(), "k", nil) })
			for _, answer := range answers {
				call := <-calls
				stamps += call.stamp() + " "
				call.answer(answer)
			}
			expectError(t, <-done, nil)
			return stamps
		}
		expectEqual(t, write(status.Error(codes.Unimplemented, ""), txnDone), "1/0 plain ")
		time.Sleep(unservedTime - time.Millisecond)
		expectEqual(t, write(txnDone), "plain ")
		over, cancel := context.WithCancel(t.Context())
		cancel()
		expectError(t, kv.Delete(over, "k", nil), ErrRefused, context.Canceled)
		time.Sleep(time.Millisecond)
		expectEqual(t, write(commitDone), "1/1 ")
	})
}

func TestAWriteOfKeysThatRunsOutOfTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, _ := keyPuppet(t)
		expectError(t, kv.Delete(t.Context(), "k", nil), ErrUnknown, context.DeadlineExceeded)
		kv.client.Close()
		for range 10 {
			expectError(t, kv.Delete(t.Context(), "k", nil), ErrRefused, ErrClosed)
		}
	})
}

func TestAWriteOfKeysDoesWithoutAProducerID(t *testing.T) {
	noController := func(ctx context.Context, method string, in, out any, to *grpc.ClientConn,
		invoke grpc.UnaryInvoker, options ...grpc.CallOption,
	) error {
		if method == pb.LogService_InitProducer_FullMethodName {
			return refusal(codes.Unavailable, "LEADER_NOT_AVAILABLE")
		}
		return invoke(ctx, method, in, out, to, options...)
	}
	synctest.Test(t, func(t *testing.T) {
		kv, calls := keyPuppet(t, grpc.WithChainUnaryInterceptor(noController))
		done := inBackground(func() error { return kv.Delete(t.Context(), "k", nil) })
		select {
		case err := <-done:
			t.Fatalf("nothing was sent: %v", err)
		case call := <-calls:
			expectEqual(t, call.stamp(), "plain")
			call.answer(txnDone)
		}
		expectError(t, <-done, nil)
	})
}

func TestALeaseWaitsForAStampOnlyBrieflyAndIsNotRepeatedWithout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, calls := keyPuppet(t)
		renew := func() error {
			return errorIn(kv.Put(t.Context(), "k", nil, &PutOptions{TTL: 6 * time.Second}))
		}
		for range stampSlotsMax {
			go renew()
			expectEqual(t, (<-calls).stamp() == "plain", false)
		}
		began, done := time.Now(), inBackground(renew)
		call := <-calls
		expectEqual(t, time.Since(began), time.Second)
		call.answer(connectionLost)
		expectError(t, <-done, ErrUnknown)
		expectEqual(t, fmt.Sprint(call.stamp(), len(calls)), "plain0")
		go renew()
		expectEqual(t, (<-calls).stamp(), "plain")
		expectEqual(t, time.Since(began), time.Second)
	})
}

func TestAfterAVainWaitLeasesTakeOnlyAFreeIDForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hasController := false
		kv, calls := keyPuppet(t, grpc.WithChainUnaryInterceptor(func(ctx context.Context,
			method string, in, out any, to *grpc.ClientConn, invoke grpc.UnaryInvoker,
			options ...grpc.CallOption,
		) error {
			if method == pb.LogService_InitProducer_FullMethodName && !hasController {
				return refusal(codes.Unavailable, "LEADER_NOT_AVAILABLE")
			}
			return invoke(ctx, method, in, out, to, options...)
		}))
		put := func(ttl time.Duration, stampAndWait string) {
			t.Helper()
			began, done := time.Now(), inBackground(func() error {
				return errorIn(kv.Put(t.Context(), "k", nil, &PutOptions{TTL: ttl}))
			})
			call := <-calls
			expectEqual(t, fmt.Sprint(call.stamp(), " ", time.Since(began)), stampAndWait)
			call.answer(denied)
			expectError(t, <-done, ErrRefused)
		}
		for _, want := range []string{"plain 1s", "plain 0s", "plain 1s", "plain 0s"} {
			time.Sleep(20 * time.Second)
			put(6*time.Second, want)
		}
		hasController = true
		put(0, "1/0 0s")
		for counter := 1; counter < 9; counter++ {
			put(6*time.Second, fmt.Sprintf("1/%d 0s", counter))
		}
	})
}

func TestEachOutstandingWriteHasItsOwnProducerID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, calls := keyPuppet(t)
		var writers sync.WaitGroup
		for range stampSlotsMax + 1 {
			writers.Go(func() { must(0, kv.client.KV("t").Delete(t.Context(), "k", nil)) })
		}
		time.Sleep(2 * gatherWaitMax)
		expectEqual(t, len(calls), stampSlotsMax)
		ids := map[int64]bool{}
		for i := range stampSlotsMax + 1 {
			call := <-calls
			ids[call.request.(*pb.CommitRequest).Producer.GetProducerId()] = true
			expectEqual(t, len(ids), min(i+1, stampSlotsMax))
			call.answer(commitDone)
		}
		writers.Wait()
		slots, _ := kv.client.stampSlots.Load("t")
		slots.(*stampSlots).free = []identity{{id: 1, epoch: math.MaxInt32 - 1}}
		for _, want := range []string{"1/2147483646", "257/0"} {
			go kv.Delete(t.Context(), "k", nil)
			call := <-calls
			expectEqual(t, call.stamp(), want)
			call.answer(commitDone)
		}
	})
}

func TestListFollowsPagesAndReadsEitherField(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, calls := keyPuppet(t)
		go func() {
			(<-calls).answer(`entries {binary_key: "\xff" value: "text"} next_page_token: "1"`)
			(<-calls).answer(`next_page_token: "2"`)
			(<-calls).answer(throttled)
			last := <-calls
			expectEqual(t, last.request.(*pb.ListRequest).PageToken, "2")
			last.answers <- `entries {key: "a" value: ""} entries {key: "b" binary_value: ""}
				entries {key: "c" binary_value: "\xc8"}`
		}()
		var got seen
		for _, entry := range must(kv.List(t.Context(), "")) {
			got.add(entry.Key+"="+string(entry.Value), entry.Value != nil)
		}
		got.expect(t, "a= true", "b= true", "c=\xc8 true", "\xff=text true")
	})
}

func TestASlowReadOfKeysGetsMoreTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, calls := keyPuppet(t)
		go kv.Get(t.Context(), "k")
		for _, seconds := range []int64{2, 4, 8} {
			call := <-calls
			expectEqual(t, call.request.(*pb.GetKeyRequest).Timeout.Seconds, seconds)
			call.answer(nodeError(codes.DeadlineExceeded, "REQUEST_TIMED_OUT"))
		}
	})
}

// watchSteps notes each step as "ROWS CHANGED".
func watchSteps(ctx context.Context, kv *KV, steps *seen) <-chan error {
	return inBackground(func() error {
		for changes, err := range kv.Watch(ctx, "") {
			if err != nil {
				return err
			}
			steps.add(slices.Sorted(maps.Keys(changes.Rows)), changes.Keys)
		}
		return errors.New("the watch has ended without an error")
	})
}

func TestAWatchShowsOnlyWholeStates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		row := func(key, version string) string {
			return fmt.Sprintf(`entries {key: %q value: "" version: %q} `, key, version)
		}
		lease := func(version string) string {
			return strings.Replace(row("l", version), "}", " ttl {seconds: 9}}", 1)
		}
		kv, calls := keyPuppet(t)
		var steps seen
		done := watchSteps(t.Context(), kv, &steps)
		(<-calls).answer(`reset: true synced: true`, row("a", "1")+row("b", "2")+lease("3"),
			`entries {key: "absent" deleted: true} resume_token: "r"`, connectionLost)
		steps.expect(t, "[] []", "[a b l] [a b l]")

		call := <-calls
		expectEqual(t, call.request.(*pb.WatchRequest).ResumeToken, "r")
		call.answer(row("c", "4"))
		steps.expect(t)
		call.answer(`synced: true`, `reset: true`, row("x", "5"), connectionLost)
		steps.expect(t, "[a b c l] [c]")

		// The reset hides the deletion of b.
		call = <-calls
		call.answer(`reset: true`, row("a", "1"), row("c", "6")+lease("7"), `synced: true`)
		steps.expect(t, "[a c l] [b c]")
		call.answer(`entries {key: "l" deleted: true}`, denied)
		steps.expect(t, "[a c] [l]")
		expectError(t, <-done, ErrAccessDenied)
	})
}

func TestAWatchLimitsItsBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, calls := keyPuppet(t)
		done := watchSteps(t.Context(), kv.client.KVWith("t", &KVOptions{BytesMax: 150}), &seen{})
		call, a := <-calls, `entries {key: "a" value: ""}`
		call.answer(`reset: true`, a, a, `reset: true`, a)
		expectEqual(t, len(done), 0)
		call.answer(`entries {key: "b" value: ""}`)
		expectError(t, <-done, ErrTableFull)
	})
}

func TestTheWatchOfTheStubKeepsItsRetriesAndErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, calls := keyPuppet(t)
		stream := must(kv.client.Keys().Watch(t.Context(), &pb.WatchRequest{}))
		done := inBackground(func() error { return errorIn(stream.Recv()) })
		(<-calls).answer(connectionLost)
		(<-calls).answer(denied)
		expectError(t, <-done, denied)
	})
}

func TestBadArgumentsOfKVAreRefusedUnsent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, calls := keyPuppet(t)
		ctx, work := t.Context(), func(context.Context, *Lock) error { return nil }
		for text, err := range map[string]error{
			"has 2 of":        errorIn(kv.Txn(ctx, Txn{Conditions: []Condition{{"k", "v", nil, true}}})),
			"2 MiB":           errorIn(kv.Put(ctx, "k", make([]byte, messageBytesMax), nil)),
			"UTF-8":           kv.Delete(ctx, "k", &DeleteOptions{If: IfVersion("\xff")}),
			"LockOptions.TTL": kv.Lock(ctx, "k", &LockOptions{TTL: 15}, work),
			"WaitMax":         kv.Lock(ctx, "k", &LockOptions{WaitMax: -1}, work),
			"function is nil": kv.Lock(ctx, "k", nil, nil),
		} {
			if !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), text) {
				t.Errorf("got %v, want %q", err, text)
			}
		}
		expectEqual(t, len(calls), 0)
	})
}
