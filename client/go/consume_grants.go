package quorum

// A consumer's grants: their batches, handlers and answers.

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// grant is one ownership of one partition.
type grant struct {
	partition uint32
	token     int64
	// The context of its handlers, which ends only at a loss or with the lease.
	acting context.Context
	lose   context.CancelCauseFunc
	// Ends when no further batch may start: with acting, or at a revoke.
	open  context.Context
	close context.CancelFunc

	// A running handler has the first one.
	unanswered []*pb.ConsumeResponse_Batch
	lastAck    string
	// One of these is its last answer.
	failed   *pb.ConsumeRequest_Failure
	returned string
}

type handlerResult struct {
	grant *grant
	err   error
}

func (g *grant) begin(values context.Context) {
	g.acting, g.lose = context.WithCancelCause(values)
	g.open, g.close = context.WithCancel(g.acting)
}

func (g *grant) givenUp() bool { return g.failed != nil || g.returned != "" }

// repeatIn adds the grant's state to a request.
func (g *grant) repeatIn(request *pb.ConsumeRequest) {
	if g.lastAck != "" {
		request.Acks = append(request.Acks, g.lastAck)
	}
	for _, batch := range g.unanswered {
		request.Running = append(request.Running, batch.Ack)
	}
	if g.failed != nil {
		request.Failed = append(request.Failed, g.failed)
	} else if g.returned != "" {
		request.Returned = append(request.Returned, g.returned)
	}
}

// grantOf ends an earlier grant of the partition, whose `lost` a broken stream may have dropped.
func (k *consumer) grantOf(partition uint32, token int64) *grant {
	g := k.grants[partition]
	if g != nil && g.token == token {
		return g
	} else if g != nil {
		g.lose(ErrLost)
	}
	g = &grant{partition: partition, token: token}
	g.begin(k.values)
	k.grants[partition] = g
	return g
}

func (k *consumer) advanceAll() {
	for _, g := range k.grants {
		k.advance(g)
	}
}

// advance starts the grant's next batch, gives it back, or lets it wait.
func (k *consumer) advance(g *grant) {
	switch running := k.handling[g.partition]; {
	case running == g || len(g.unanswered) == 0:
	case k.leaving || g.open.Err() != nil:
		g.returned, g.unanswered = g.unanswered[0].Ack, nil
		k.request().Returned = append(k.request().Returned, g.returned)
	case running == nil && time.Now().Before(k.leaseEnd):
		k.handling[g.partition] = g
		acting, open, batch, timeout := g.acting, g.open, g.unanswered[0], k.timeout
		k.handlers.Go(func() {
			// The error stays if the handler calls runtime.Goexit, as testing.T.Fatal does.
			err := errGoexit
			defer func() { k.results.post(handlerResult{g, err}) }()
			err = k.call(acting, open, batch, timeout)
		})
	}
}

// finish answers the batch of a handler that has ended.
func (k *consumer) finish(result handlerResult) {
	g := result.grant
	delete(k.handling, g.partition)
	switch {
	case g.acting.Err() != nil:
		// Its success may only mean that it has seen the cancellation.
	case result.err == nil:
		g.lastAck = g.unanswered[0].Ack
		g.unanswered[0], g.unanswered = nil, g.unanswered[1:]
		k.request().Acks = append(k.request().Acks, g.lastAck)
	default:
		text := strings.ToValidUTF8(fmt.Sprintf("%.1024v", result.err), "\uFFFD")
		g.failed = &pb.ConsumeRequest_Failure{Ack: g.unanswered[0].Ack, Message: text,
			Blameless: errors.Is(result.err, context.Canceled)}
		g.unanswered, k.request().Failed = nil, append(k.request().Failed, g.failed)
		k.handlerErrors[g.partition] = result.err
	}
	if newest := k.grants[g.partition]; newest != nil {
		k.advance(newest)
	}
}

// call runs on the goroutine of the handler.
func (k *consumer) call(
	acting, open context.Context, batch *pb.ConsumeResponse_Batch, timeout time.Duration,
) error {
	entries, err := decodeEntries(batch)
	if err != nil {
		return err
	}
	at, log := partitionName{k.topic, batch.GetPartition()}, k.client.logger()
	defer time.AfterFunc(timeout, func() {
		log.Warn("quorum: a batch is still running after the group's lead.timeout.ms, "+
			"so a stop or a rebalance may repeat it", "partition", at.String(), "group", k.group)
	}).Stop()
	running, returned := context.WithCancel(context.Background())
	defer returned()
	defer context.AfterFunc(open, func() {
		if sleep(running, timeout) {
			log.Error("quorum: a handler hangs", "partition", at.String(), "group", k.group,
				"error", ErrHung)
			k.onError(at.index, ErrHung)
		}
	})()
	return k.handle(acting, Batch{at.index, entries, Token{batch.GetLeaderEpoch(), batch.GetToken()}})
}

// decodeEntries takes a batch from tailCodec, which has checked the bounds of each record.
func decodeEntries(message *pb.ConsumeResponse_Batch) ([]Entry, error) {
	count := 0
	for _, batch := range message.RecordBatches {
		for _, chunk := range batch.Records {
			for data := chunk.Value; len(data) > 0; count++ {
				_, _, _, size := firstField(data)
				data = data[size:]
			}
		}
	}
	entries := make([]Entry, 0, count)
	for _, batch := range message.RecordBatches {
		batchTime, index := time.UnixMilli(batch.BaseTimestampMs), uint32(0)
		for _, chunk := range batch.Records {
			for data := chunk.Value; len(data) > 0; index++ {
				_, _, record, size := firstField(data)
				data, entries = data[size:], append(entries, Entry{Time: batchTime})
				entry, delta := &entries[len(entries)-1], index
				if err := entry.decode(record, &delta); err != nil {
					return nil, err
				}
				entry.Offset = batch.GetBaseOffset() + int64(delta)
				entry.Next = Position{message.GetTopicId(), entry.Offset + 1, batch.GetLeaderEpoch()}
			}
		}
	}
	return entries, nil
}

// explained has the node's words for an error.
type explained struct {
	text string
	err  error
}

func (e explained) Error() string { return e.text }
func (e explained) Unwrap() error { return e.err }

func (k *consumer) report(problem *pb.ConsumeResponse_Problem) {
	at := partitionName{k.topic, problem.GetPartition()}
	failure := k.describe(at.String(), errorOf(status.FromProto(problem.Status)))
	switch failure.Code {
	case codes.Aborted:
		failure.cause = explained{failure.Message, k.handlerErrors[at.index]}
	case codes.OutOfRange:
		failure.cause = explained{failure.Message, ErrRecordsGone}
	}
	if k.options.UntilEnd && k.firstProblem == nil {
		k.firstProblem = failure
		return
	}
	k.logProblem(failure, "topic", k.topic, "partition", at.index)
	if !k.options.UntilEnd {
		k.onError(at.index, failure)
	}
}

// logProblem makes the text the message, because the default logger would escape its command in an
// attribute. A command also ends its line, so that it can be pasted.
func (k *consumer) logProblem(failure *Error, attributes ...any) {
	if strings.Contains(failure.Error(), "run: quorumctl ") {
		attributes = nil
	}
	k.client.logger().Error(failure.Error(), attributes...)
}

func (k *consumer) onError(partition uint32, err error) {
	if k.options.OnError != nil {
		k.options.OnError(partition, err)
	}
}
