package quorum

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestMurmur2AgreesWithKafka(t *testing.T) {
	// The numbers are those of tests/client/partitioner_test.cc.
	for key, want := range map[string]int32{
		"21": -973932308, "foobar": -790332482, "a-little-bit-long-string": -985981536,
		"a-little-bit-longer-string": -1486304829, "abc": 479470107,
		"lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8": -58897971,
	} {
		if got := int32(murmur2([]byte(key))); got != want {
			t.Errorf("%s: got %d, want %d", key, got, want)
		}
	}
	if got := PartitionOfKey([]byte("21"), 1000); got != 340 {
		t.Errorf("got %d", got)
	}
	expectEqual(t, PartitionOfKey([]byte("21"), Owners{}.Partitions), 0)
}

type batchEntry = pb.AppendBatchRequest_Partition

// wholly makes an error that of the request instead of an entry.
type wholly struct{ error }

// judging returns a node that notes each batch as "ID/EPOCH/SEQUENCE VALUES" and then asks decide.
func judging(batches *seen, decide func(context.Context, *batchEntry) error) *scriptedLog {
	log := &scriptedLog{}
	log.batch = func(ctx context.Context, r *pb.AppendBatchRequest) (*pb.AppendBatchResponse, error) {
		answer := &pb.AppendBatchResponse{}
		for _, topic := range r.Topics {
			judged := &pb.AppendBatchResponse_Topic{Topic: topic.Topic}
			answer.Topics = append(answer.Topics, judged)
			for _, entry := range topic.Partitions {
				stamp := entry.Producer
				batches.add(fmt.Sprintf("%d/%d/%d", *stamp.ProducerId, *stamp.ProducerEpoch,
					*stamp.BaseSequence), valuesOf(entry))
				err := decide(ctx, entry)
				if whole, ok := err.(wholly); ok {
					return nil, whole.error
				}
				judged.Partitions = append(judged.Partitions, outcomeFor(entry, err))
			}
		}
		return answer, nil
	}
	return log
}

func valuesOf(entry *batchEntry) (values string) {
	for _, record := range entry.Records {
		values += string(record.Value)
	}
	return values
}

func outcomeFor(entry *batchEntry, err error) *pb.AppendBatchResponse_Partition {
	judged := &pb.AppendBatchResponse_Partition{Partition: entry.Partition}
	switch s := status.Convert(err).Proto(); {
	case err == nil:
		judged.Outcome = &pb.AppendBatchResponse_Partition_Committed{
			Committed: &pb.AppendBatchResponse_Committed{BaseOffset: entry.Producer.BaseSequence}}
	case errorInfo(err).GetMetadata()["outcome"] == "refused":
		judged.Outcome = &pb.AppendBatchResponse_Partition_Refused{Refused: s}
	default:
		judged.Outcome = &pb.AppendBatchResponse_Partition_Unknown{Unknown: s}
	}
	return judged
}

func value(text string) Record { return Record{Value: []byte(text)} }

func writerFor(t *testing.T, c *Client, named bool, options *ProducerOptions) *Writer {
	if named {
		return must(c.NamedProducer(patience(t), "t", 0, "name", options)).Writer
	}
	return must(c.Producer(patience(t), "t", options)).Partition(0)
}

var (
	lostLeader = nodeError(codes.Unavailable, "COMMIT_UNKNOWN")
	broken     = wholly{status.Error(codes.Unavailable, "connection lost")}
	throttled  = refusal(codes.ResourceExhausted, "THROTTLED")
	fenced     = refusal(codes.FailedPrecondition, "PRODUCER_FENCED")
	forgotten  = refusal(codes.FailedPrecondition, "UNKNOWN_PRODUCER")
	denied     = refusal(codes.PermissionDenied, "ACCESS_DENIED")
	replaced   = refusal(codes.FailedPrecondition, "TOPIC_REPLACED")
)

func expects(sequence string) error {
	return refusal(codes.FailedPrecondition, "OUT_OF_ORDER_SEQUENCE", "expected_sequence", sequence)
}

func endsAt(offset string) error {
	return refusal(codes.Aborted, "OFFSET_MISMATCH", "log_end", offset)
}

// The attempts of "a" get the answers, and all later ones succeed. "b" follows "a".
var failureCases = []struct {
	named   bool
	answers []error
	a, b    error
	batches string
}{
	{true, []error{lostLeader, broken, throttled}, nil, nil,
		"1/0/0 a,1/0/0 a,1/0/0 a,1/0/0 a,1/0/1 b"},
	{true, []error{wholly{throttled}}, nil, nil, "1/0/0 a,1/0/0 a,1/0/1 b"},
	{true, []error{denied}, ErrRefused, nil, "1/0/0 a,1/0/0 b"},
	{true, []error{wholly{denied}, wholly{denied}}, ErrAccessDenied, nil, "1/0/0 a,1/0/0 a,1/0/0 b"},
	{true, []error{lostLeader, denied}, ErrUnknown, ErrEnded, "1/0/0 a,1/0/0 a"},
	{false, []error{broken, denied}, ErrUnknown, nil, "1/0/0 a,1/0/0 a,1/1/0 b"},
	{true, []error{fenced}, ErrRefused, ErrFenced, "1/0/0 a"},
	{true, []error{broken, fenced}, ErrUnknown, ErrFenced, "1/0/0 a,1/0/0 a"},
	{true, []error{forgotten}, ErrRefused, ErrEnded, "1/0/0 a"},
	{false, []error{forgotten}, nil, nil, "1/0/0 a,2/0/0 a,2/0/1 b"},
	{false, []error{lostLeader, forgotten}, ErrUnknown, nil, "1/0/0 a,1/0/0 a,2/0/0 b"},
	{false, []error{expects("0")}, nil, nil, "1/0/0 a,1/1/0 a,1/1/1 b"},
	{false, []error{expects("1")}, ErrUnknown, nil, "1/0/0 a,1/1/0 b"},
	{false, []error{replaced}, ErrRefused, ErrTopicReplaced, "1/0/0 a"},
	{true, []error{lostLeader, endsAt("6")}, ErrRefused, nil, "1/0/0 a,1/0/0 a,1/0/0 b"},
	{true, []error{lostLeader, endsAt("4")}, ErrUnknown, ErrEnded, "1/0/0 a,1/0/0 a"},
}

func TestEachFailureHasItsOutcomeAndItsNextStamp(t *testing.T) {
	for i, c := range failureCases {
		t.Run(fmt.Sprint(i), timeless(func(t *testing.T) {
			var batches seen
			var attempts atomic.Int32
			log := judging(&batches, func(context.Context, *batchEntry) error {
				if n := int(attempts.Add(1)); n <= len(c.answers) {
					return c.answers[n-1]
				}
				return nil
			})
			w := writerFor(t, scripted(t, log), c.named, nil)
			_, err := w.AppendIf(patience(t), 5, value("a"))
			expectError(t, err, c.a)
			_, err = w.Append(patience(t), value("b"))
			if expectError(t, err, c.b); c.b != nil {
				expectError(t, err, ErrRefused)
			}
			batches.expect(t, strings.Split(c.batches, ",")...)
		}))
	}
}

// gate holds back the batch "first" until it is opened. It refuses batches with an "X".
type gate struct {
	batches         seen
	entered, opened chan struct{}
	client          *Client
}

func newGate(t *testing.T) *gate {
	g := &gate{entered: make(chan struct{}, 100), opened: make(chan struct{})}
	g.client = scripted(t, judging(&g.batches, func(ctx context.Context, entry *batchEntry) error {
		if valuesOf(entry) == "first" {
			g.entered <- struct{}{}
			select {
			case <-g.opened:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		if strings.Contains(valuesOf(entry), "X") {
			return refusal(codes.InvalidArgument, "INVALID_REQUEST")
		}
		return nil
	}))
	return g
}

func (g *gate) block(t *testing.T, w *Writer) *Pending {
	first := w.Send(patience(t), value("first"))
	<-g.entered
	return first
}

func TestAppendsGatherAndABadOneFailsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, ctx := newGate(t), patience(t)
		p := must(g.client.Producer(ctx, "t", &ProducerOptions{BatchBytes: 15}))
		g.block(t, p.Partition(0))
		var sent []*Pending
		reused := []byte{0}
		for _, reused[0] = range []byte("abcdXe") {
			sent = append(sent, p.Partition(0).Send(ctx, Record{Value: reused}))
		}
		close(g.opened)
		expectError(t, p.Flush(ctx), ErrRefused)
		g.batches.expect(t, "1/0/0 first", "1/0/1 abc", "1/0/4 dXe", "1/0/4 d", "1/0/5 X", "1/0/5 e")
		if c := must(sent[2].Wait(ctx)); c.Offset != 3 || c.Next.Offset != 4 {
			t.Errorf("got %v", c)
		}
	})
}

func TestAnAppendThatIsWithdrawnAmidABlockIsNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, ctx := newGate(t), patience(t)
		p := must(g.client.Producer(ctx, "t", &ProducerOptions{BatchBytes: 40}))
		w := p.Partition(0)
		g.block(t, w)
		for _, letter := range "abcdefghij-klmnopq-rs" {
			if record := value(string(letter)); letter != '-' {
				w.Send(ctx, record)
			} else {
				brief, cancel := context.WithTimeout(ctx, time.Millisecond)
				expectError(t, errorIn(w.Append(brief, record)), ErrRefused)
				cancel()
			}
		}
		close(g.opened)
		expectError(t, p.Flush(ctx), nil)
		g.batches.expect(t, "1/0/0 first", "1/0/1 abcdefgh", "1/0/9 ijklmnop", "1/0/17 qrs")
	})
}

func TestWithdrawnAppendsLeaveNoMemoryBehindQueuedSends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, ctx := newGate(t), patience(t)
		p := must(g.client.Producer(ctx, "t", &ProducerOptions{BatchBytes: 1000}))
		w := p.Partition(0)
		g.block(t, w)
		w.Send(ctx, Record{Value: make([]byte, 1000)})
		w.Send(ctx, value("a"))
		free := len(w.block)
		brief, cancel := context.WithTimeout(ctx, time.Millisecond)
		defer cancel()
		expectError(t, errorIn(w.Append(brief, value("b"))), ErrRefused)
		expectEqual(t, len(w.block), free)
		close(g.opened)
		expectError(t, p.Flush(ctx), nil)
	})
}

func TestStopAtFailureLeavesNoGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, ctx := newGate(t), patience(t)
		w := writerFor(t, g.client, false, &ProducerOptions{StopAtFailure: true})
		g.block(t, w)
		w.Send(ctx, value("a"))
		w.Send(ctx, value("X"))
		last := w.Send(ctx, value("b"))
		close(g.opened)
		_, err := last.Wait(ctx)
		expectError(t, err, ErrRefused, ErrEnded)
		g.batches.expect(t, "1/0/0 first", "1/0/1 aXb", "1/0/1 a", "1/0/2 X")
	})
}

func TestNothingCommitsBehindAFailedSendOfANamedProducer(t *testing.T) {
	over, cancel := context.WithCancel(t.Context())
	cancel()
	for name, fail := range map[string]func(*Writer){
		"refused":   func(w *Writer) { w.Send(context.Background(), value("X")) },
		"too large": func(w *Writer) { w.Send(context.Background(), Record{Key: make([]byte, 16<<20)}) },
		"cancelled": func(w *Writer) { w.Send(over, value("lost")) },
	} {
		t.Run(name, timeless(func(t *testing.T) {
			g, ctx := newGate(t), patience(t)
			w := writerFor(t, g.client, true, nil)
			expectError(t, errorIn(w.Append(ctx, value("X"))), ErrRefused)
			g.block(t, w)
			before := w.Send(ctx, value("a"))
			fail(w)
			behind := w.Send(ctx, value("b"))
			close(g.opened)
			expectError(t, errorIn(before.Wait(ctx)), nil)
			expectError(t, errorIn(behind.Wait(ctx)), ErrRefused, ErrEnded)
			expectError(t, errorIn(w.Append(ctx, value("c"))), ErrRefused, ErrEnded)
		}))
	}
}

func TestAnEarlierSendThatFailsLaterLeavesNoGapEither(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, ctx := newGate(t), patience(t)
		w := writerFor(t, g.client, true, &ProducerOptions{BatchBytes: 1})
		g.block(t, w)
		w.Send(ctx, value("X"))
		between := w.Send(ctx, value("a"))
		w.Send(ctx)
		close(g.opened)
		expectError(t, errorIn(between.Wait(ctx)), ErrRefused, ErrEnded)
		g.batches.expect(t, "1/0/0 first", "1/0/1 X")
	})
}

func soon(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}

func TestAFullBufferHoldsBackSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGate(t)
		w := writerFor(t, g.client, false, &ProducerOptions{BufferBytes: 1000})
		g.block(t, w)
		large := value(strings.Repeat("l", 2000))
		_, err := w.Send(soon(t), large).Wait(patience(t))
		expectError(t, err, ErrRefused, context.DeadlineExceeded)
		close(g.opened)
		must(w.Append(patience(t), large))
	})
}

func TestAFullBufferTakesTheMemoryOfItsBudget(t *testing.T) {
	const budget = 4 << 20
	heap := func() int {
		var stats runtime.MemStats
		// The second collection empties the pools.
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	for name, records := range map[string][]Record{
		"tiny":    {value("v")},
		"large":   {{Key: []byte("key"), Value: make([]byte, 10_000), Time: time.Now()}},
		"many":    slices.Repeat([]Record{{Key: []byte("k"), Value: []byte("v")}}, 100),
		"headers": {{Headers: slices.Repeat([]Header{{"h", []byte("v")}}, 20)}},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newGate(t)
			defer close(g.opened)
			w := writerFor(t, g.client, false, &ProducerOptions{BufferBytes: budget})
			g.block(t, w)
			before := heap()
			for ctx := soon(t); ctx.Err() == nil; {
				w.Send(ctx, records...)
			}
			// The allocator rounds sizes up by at most an eighth.
			if used := heap() - before; used > budget*9/8 || used < budget/2 {
				t.Errorf("%s: a full buffer of %d bytes takes %d", name, budget, used)
			}
		})
	}
}

func TestAContextTakesBackOnlyAnAppendThatWasNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGate(t)
		w := writerFor(t, g.client, true, nil)
		ctx, cancel := context.WithCancel(t.Context())
		go func() { <-g.entered; cancel() }()
		_, err := w.Append(ctx, value("first"))
		expectError(t, err, ErrUnknown, context.Canceled)
		_, err = w.Append(soon(t), value("a"))
		expectError(t, err, ErrRefused, context.DeadlineExceeded)
		close(g.opened)
		must(w.Append(patience(t), value("b")))
		g.batches.expect(t, "1/0/0 first", "1/0/1 b")
	})
}

func TestTheTimeoutKeepsTheOutcomeOfTheAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for want, answer := range map[error]error{ErrRefused: throttled, ErrUnknown: lostLeader} {
			log := judging(&seen{}, func(context.Context, *batchEntry) error { return answer })
			w := writerFor(t, scripted(t, log), false, &ProducerOptions{Timeout: time.Second})
			_, err := w.Append(patience(t), value("a"))
			expectError(t, err, want, context.DeadlineExceeded, reasonError(Reason(answer)))
		}
	})
}

func TestAnAppendWithoutAConnectionIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := plainServer(&scriptedLog{})
		client := network{}.serve(t, "first:1", server).connect(t)
		w := writerFor(t, client, true, &ProducerOptions{Timeout: 100 * time.Millisecond})
		server.Stop()
		synctest.Wait()
		// The first one tries a stream, and the second a call of its own.
		for range 2 {
			_, err := w.Append(patience(t), value("a"))
			expectError(t, err, ErrRefused, context.DeadlineExceeded)
		}
	})
}

func TestPartitionsShareRequestsButNoneIsNamedTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		opened := make(chan struct{})
		log := judging(&seen{}, func(context.Context, *batchEntry) error { <-opened; return nil })
		judge := log.batch
		log.batch = func(ctx context.Context, r *pb.AppendBatchRequest) (*pb.AppendBatchResponse, error) {
			requests.Add(1)
			named := map[uint32]bool{}
			for _, entry := range r.Topics[0].Partitions {
				if named[*entry.Partition] || r.Topics[0].GetTopicId() != 7 || r.ClusterId != "scripted" {
					t.Errorf("got %v", r)
				}
				named[*entry.Partition] = true
			}
			return judge(ctx, r)
		}
		client, ctx := scripted(t, log), patience(t)
		var closing sync.WaitGroup
		for range 2 {
			p := must(client.Producer(ctx, "t", nil))
			for partition := range p.Partitions() {
				p.Partition(partition).Send(ctx, value("a"))
			}
			closing.Go(func() { expectError(t, p.Close(ctx), nil) })
		}
		// The streams are busy from then on, so the other batches wait together.
		synctest.Wait()
		close(opened)
		if closing.Wait(); requests.Load() > 50 {
			t.Errorf("200 batches took %d requests", requests.Load())
		}
	})
}

func TestAHangingNodeCostsOneAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int32
		var batches seen
		w := writerFor(t, scripted(t, judging(&batches, func(ctx context.Context, _ *batchEntry) error {
			if attempts.Add(1) == 1 {
				<-ctx.Done()
			}
			return ctx.Err()
		})), true, nil)
		began := time.Now()
		must(w.Append(patience(t), value("a")))
		if took := time.Since(began); took > 7*time.Second {
			t.Errorf("the append took %v", took)
		}
		batches.expect(t, "1/0/0 a", "1/0/0 a")
	})
}

func TestTheClientLearnsOtherNodesUnlessItIsDirect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other := plainServer(judging(&seen{}, func(context.Context, *batchEntry) error { return nil }))
		first := plainServer(&scriptedLog{}, &pb.DescribeClusterResponse_Node{Endpoints: []*pb.Endpoint{
			{Listener: "peer", Address: "other:2"}, {Listener: "client", Address: "other:1"}}})
		nodes := network{}.serve(t, "first:1", first).serve(t, "other:1", other)
		learning, direct := nodes.connect(t), nodes.connect(t, WithDirect())
		first.Stop()
		must(writerFor(t, learning, false, nil).Append(patience(t), value("a")))
		_, err := direct.Producer(t.Context(), "t", nil)
		expectError(t, err, context.DeadlineExceeded)
	})
}

func TestConnectExplainsAFailedHandshakeWithoutWaiting(t *testing.T) {
	node := serve(t, secureServer(issue("ca", nil), &scriptedLog{}))
	ctx := patience(t)
	_, err := Connect(ctx, node, WithTLSDir(writeTLS(t.TempDir(), issue("other", nil), nil)))
	if !strings.Contains(fmt.Sprint(err), "the cluster's CA") || ctx.Err() != nil {
		t.Errorf("got %v", err)
	}
}

func TestFlushReportsAnUnknownOutcomeBeforeAnyRefusal(t *testing.T) {
	for _, texts := range []string{"refused unknown", "unknown refused"} {
		synctest.Test(t, func(t *testing.T) {
			log := judging(&seen{}, func(_ context.Context, e *batchEntry) error {
				return map[string]error{"refused": denied, "unknown": lostLeader}[valuesOf(e)]
			})
			ctx := patience(t)
			p := must(scripted(t, log).Producer(ctx, "t", nil))
			for text := range strings.FieldsSeq(texts) {
				<-p.Send(ctx, value(text)).Done()
			}
			expectError(t, p.Flush(ctx), ErrUnknown)
			expectError(t, p.Close(ctx), ErrUnknown)
		})
	}
}
