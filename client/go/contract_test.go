package quorum

// The rules of docs/client-contract.md for retries, tables and watches. pool_test.go has those for
// the choice of a node, and shard_test.go those for the end of a shard.

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var unknownKey = refusal(codes.Unauthenticated, "UNAUTHENTICATED", "cause", "unknown_signing_key")

func TestStreamsRetryTheErrorsOfTheContract(t *testing.T) {
	for err, retried := range map[error]bool{
		stopping: true, throttled: true, unknownKey: true,
		status.Error(codes.Unknown, "Stream removed"):         true,
		status.Error(codes.Internal, "RST_STREAM"):            true,
		status.Error(codes.Canceled, "RST_STREAM"):            true,
		status.Error(codes.ResourceExhausted, "too large"):    false,
		status.Error(codes.Unimplemented, "404"):              false,
		refusal(codes.Unauthenticated, "UNAUTHENTICATED"):     false,
		nodeError(codes.FailedPrecondition, "TOPIC_REPLACED"): false,
	} {
		script := func() *scriptedLog {
			return playing(&seen{},
				[]any{recordAt(0, "a", ""), err}, []any{err}, []any{err}, []any{err}, []any{err},
				[]any{recordAt(1, "b", "")})
		}
		synctest.Test(t, func(t *testing.T) {
			keys := ""
			for entry := range scripted(t, script()).Tail(patience(t), "t", 0, nil) {
				if keys += string(entry.Key); keys == "ab" {
					break
				}
			}
			stub := pb.NewLogServiceClient(scripted(t, script()).Conn())
			failure := Follow(patience(t), stub, "t", 0, 0,
				func(offset int64, _ *pb.Record) bool { return offset == 0 })
			if (keys == "ab") != retried || (failure == nil) != retried {
				t.Errorf("after %v: Tail got %q, and Follow %v", err, keys, failure)
			}
		})
	}
}

func TestAnUnknownKeyEndsOnlyAStreamThatNeverWorked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := scripted(t, playing(&seen{}, []any{unknownKey}))
		for _, err := range client.Tail(patience(t), "t", 0, nil) {
			expectError(t, err, ErrUnauthenticated)
		}
	})
	ownerTest(t, func(t *testing.T, l *leading, c call) {
		for range 5 {
			l.end(unknownKey)
			l.nextStream()
		}
		if l.say(`joined {claims ` + holding + joined + `}`); !c.Held() {
			t.Error("the shard has ended")
		}
	})
}

func TestAShardOutlastsAnUnknownKey(t *testing.T) {
	leadTest(t, nil, func(t *testing.T, l *leading) {
		l.say(`alive {number: 1}`)
		l.say(grantOf(10, 0))
		for range 3 {
			(<-l.manys).end(unknownKey)
		}
		var attempts atomic.Int32
		l.verdict = func() error {
			if attempts.Add(1) <= 3 {
				return unknownKey
			}
			return nil
		}
		c := <-l.calls
		must(c.Send(c.ctx, value("v")).Wait(c.ctx))
		attempts.Store(0)
		_, err := writerFor(t, l.client, false, nil).Put(c.ctx, "k", nil)
		expectError(t, err, ErrRefused, ErrUnauthenticated)
	})
}

func TestCredentialsFromMemory(t *testing.T) {
	ca := issue("ca", nil)
	trusted := x509.NewCertPool()
	trusted.AddCert(ca.Leaf)
	node := serve(t, secureServer(ca, &scriptedLog{
		append: func(ctx context.Context, _ *pb.AppendRequest) (*pb.AppendResponse, error) {
			if tokenOf(ctx) == "Bearer 1" {
				return nil, refusal(codes.Unauthenticated, "UNAUTHENTICATED")
			}
			answer, err := whoami(ctx, nil)
			*answer.Warning += " " + tokenOf(ctx)
			return answer, err
		}}))
	config := WithTLSConfig(
		&tls.Config{RootCAs: trusted, Certificates: []tls.Certificate{*issue("alice", ca)}})
	var tokens atomic.Int32
	next := WithTokenFunc(func() (string, error) { return fmt.Sprint(tokens.Add(1)), nil })
	for want, options := range map[string][]grpc.DialOption{
		"alice Bearer secret": {config, WithToken("secret"), WithTokenFile("")},
		"alice Bearer 2":      {config, next, WithTLSServerName(nodeURI)},
		"unknown authority":   {WithTLSConfig(&tls.Config{})},
		"not other":           {WithTLSConfig(&tls.Config{RootCAs: trusted, ServerName: "other"})},
		"mutually exclusive":  {config, WithTLSDir(t.TempDir())},
		"needs WithTLS":       {WithToken("secret")},
		"one token":           {config, WithToken("two words")},
		"get a token: EOF":    {config, WithTokenFunc(func() (string, error) { return "", io.EOF })},
	} {
		var answer *pb.AppendResponse
		connection, err := Dial(node, options...)
		if err == nil {
			answer, err = pb.NewLogServiceClient(connection).Append(
				patience(t), &pb.AppendRequest{}, grpc.WaitForReady(false))
			connection.Close()
		}
		if got := fmt.Sprint(answer.GetWarning(), err); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// batchAt is a message with one batch of the words "KEY=VALUE". A cut one has no checksum.
func batchAt(offset, watermark int64, cut bool, rows string) *pb.TailResponse {
	message := recordAt(offset, "", "")
	records := message.GetRecords()
	batch := records.Batches[0]
	if batch.Records = nil; !cut {
		batch.Crc = new(uint32(1))
	}
	for row := range strings.FieldsSeq(rows) {
		key, value, _ := strings.Cut(row, "=")
		batch.Records = append(batch.Records, &pb.Record{Key: []byte(key), Value: []byte(value)})
	}
	records.NextOffset, records.HighWatermark = new(offset+int64(len(batch.Records))), &watermark
	return message
}

func TestATableShowsWholeBatches(t *testing.T) {
	later := batchAt(2, 9, true, "a=2")
	later.GetRecords().Batches[0].BaseTimestampMs = 1
	lagging := progressAt(1, 1)
	lagging.GetProgress().HighWatermark, lagging.GetProgress().CaughtUp = new(int64(0)), true
	first, second := batchAt(0, 9, true, "a=1"), batchAt(1, 9, true, "b=1")
	both := []string{"a a=1 b=1", "b a=1 b=1"}
	for name, c := range map[string]struct {
		messages []*pb.TailResponse
		views    []string
	}{
		"whole":                 {[]*pb.TailResponse{batchAt(0, 9, false, "a=1 b=1")}, both},
		"parts":                 {[]*pb.TailResponse{first, lagging, second}, nil},
		"up to the watermark":   {[]*pb.TailResponse{first, batchAt(1, 2, true, "b=1")}, both},
		"before a system batch": {[]*pb.TailResponse{first, second, progressAt(3, 1)}, both},
		"before another batch":  {[]*pb.TailResponse{first, second, later}, both},
		"before a reset":        {[]*pb.TailResponse{first, trimmedAt(5), progressAt(6, 1)}, nil},
		"too large":             {[]*pb.TailResponse{batchAt(0, 9, false, "a=1 b=1 c=1")}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			var views seen
			var table *Table
			table = newTable(nil, partitionName{}, TableOptions{BytesMax: 2 * (rowOverhead + 2),
				OnChange: func(key string, _ []byte) { views.add(key, rowsOf(table)) }})
			from := newCursor(FromOffset(0))
			for _, message := range c.messages {
				err := from.accept(received(message), table)
				if errors.Is(err, ErrTableFull) != (name == "too large") {
					t.Errorf("got %v", err)
				}
			}
			views.expect(t, c.views...)
			if state := must(table.State()); len(state.Rows) != len(c.views) || state.Position.Offset == 1 {
				t.Errorf("got %v", state)
			}
		})
	}
}

func TestCallersOfSyncShareOnlyAQuestionThatIsNotSentYet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var questions, returned atomic.Int32
		answer := make(chan struct{}, 1)
		answer <- struct{}{}
		log := playing(&seen{}, []any{progressAt(0, 1)})
		client := network{}.serve(t, "first:1", plainServer(log)).connect(t,
			grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, in, out any,
				to *grpc.ClientConn, call grpc.UnaryInvoker, options ...grpc.CallOption,
			) error {
				if strings.HasSuffix(method, "/ListOffsets") {
					questions.Add(1)
					<-answer
				}
				return call(ctx, method, in, out, to, options...)
			}))
		table := must(client.Table(t.Context(), "t", 0, nil))
		var callers sync.WaitGroup
		for range 64 {
			callers.Go(func() { must(0, table.Sync(t.Context())); returned.Add(1) })
			synctest.Wait()
		}
		expectError(t, table.Sync(soon(t)), context.DeadlineExceeded)
		answer <- struct{}{}
		if synctest.Wait(); returned.Load() != 1 {
			t.Errorf("an answer has served %d callers that came after its question", returned.Load()-1)
		}
		close(answer)
		if callers.Wait(); questions.Load() != 3 {
			t.Errorf("the table and 64 callers have asked %d times", questions.Load())
		}
	})
}

func TestAWatchHidesTheGapsOfANewCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, got, steps := newStage(t), &seen{}, make(chan string)
		s.watch = func(_ *pb.WatchOwnersRequest, stream pb.LeadService_WatchOwnersServer) error {
			for unowned := range steps {
				if unowned == "move" {
					break
				}
				must(0, stream.Send(parse[pb.WatchOwnersResponse](`owners {unowned: `+unowned+`}`)))
			}
			return stopping
		}
		go func() {
			for owners := range s.client.WatchOwners(t.Context(), "t", "") {
				got.add(owners.Unowned)
			}
		}()
		play := func(all ...string) {
			for _, step := range all {
				steps <- step
				synctest.Wait()
			}
		}
		defer close(steps)
		play("[]", "[2]", "move", "[0, 1, 2]", "[1, 2]", "[2]", "[1]")
		got.expect(t, "[]", "[2]", "[2]", "[1]")
		play("move", "[0, 1, 2]", "[0]")
		got.expect(t)
		// The owner of partition 0 does not return.
		time.Sleep(rejoinTime)
		synctest.Wait()
		got.expect(t, "[0]")
	})
}

func TestAPanicLeavesTheLoopOfTailMany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, panicked := newStage(t), make(chan any, 1)
		tails := s.client.TailMany()
		tails.Add("t", 0, nil)
		go func() {
			defer func() { panicked <- recover() }()
			for range tails.All(t.Context()) {
				panic("a bug")
			}
		}()
		node := <-s.manys
		node.send(entries(added(node)[0], recordAt(0, "k", "v")))
		if len(panicked) == 0 || <-panicked != "a bug" || !node.closed() {
			t.Error("the panic is held up, or the stream is still open")
		}
	})
}
