package quorum

// Gathers concurrent calls of keys into KeyService.Batch, because gRPC's work for a call is most of
// the cost of a Get. One attempt goes in and its answer comes out, so retries, stamps and hints do
// not know how it has travelled.
//
// Attempts share a batch only if they want the same way: the same node, time limit and pace. The
// batch is then one attempt on that way, and leaves a silent or late node as each of them would. So
// an operation needs neither a context nor a timer of its own.

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

const (
	// While so many calls and batches are open on a way, further attempts wait for one to end.
	openCallsMax = 2
	// They wait so long at most, so that a far node or a partition without a leader costs little.
	gatherWaitMax = time.Millisecond

	batchOperationsMax, keyBatchBytesMax = 128, 1 << 20
	// A larger request goes alone.
	gatheredBytesMax = 16 << 10
	// The most that a batch adds to a request.
	operationOverhead = 16
)

// keyWay has the route options of an attempt, and its time limit.
type keyWay struct {
	hint  int32
	avoid *link
	pace  pace
	limit time.Duration
}

// keyLanes has the ways on which a client has an attempt. Its mutex guards the lanes too.
type keyLanes struct {
	sync.Mutex
	byWay map[keyWay]*keyLane
}

type keyLane struct {
	client *Client
	way    keyWay
	// The calls and batches that have left and not ended.
	open int
	// The batch that takes further operations, or nil.
	waiting *keyBatch
}

// keyOperation is one attempt in a batch.
type keyOperation struct {
	// The field of BatchRequest.Operation, and its content. The caller may change its request as soon
	// as it has left, and a request that cannot be encoded must not fail the batch.
	tag     uint64
	request []byte
	// That of the caller.
	deadline time.Time
	// One of the three below. The goroutine that sets it to operationOver decides the answer.
	state atomic.Int32
	// Closed when the batch has set the answer and the route options of the next attempt.
	done   chan struct{}
	answer keyAnswer
	avoid  *link
	pace   pace
}

const (
	operationWaiting = iota
	operationSent
	operationOver
)

// gather makes one attempt of a Get, a Txn or a Commit, like [Client.callAlone].
func (c *Client) gather(
	ctx *lazyLimit, w *routeOptions, limit time.Duration, request proto.Message,
) keyAnswer {
	op := newKeyOperation(ctx, request)
	if op == nil {
		return c.callAlone(ctx, w, limit, request)
	}
	lane, batch := c.joinLane(keyWay{w.hint, w.avoid, w.pace, limit}, op)
	if batch == nil {
		defer lane.endCall()
		return c.callAlone(ctx, w, limit, request)
	}
	select {
	case <-op.done:
	case <-ctx.doneWithin(w.pace.limit(limit)):
		if state := op.state.Swap(operationOver); state != operationOver {
			batch.leave()
			// A parent ends before its children, and ctx would have no error until then.
			<-ctx.Done()
			return keyAnswer{failure: interrupted(ctx, nil), unsent: state == operationWaiting}
		}
		<-op.done
	}
	if failure := op.answer.failure; failure != nil {
		w.avoid, w.pace = op.avoid, op.pace
		// The token's interceptor sees only the status of the stream.
		if !op.answer.shared && c.token != nil && c.token.note(failure) {
			return c.callAlone(ctx, w, limit, request)
		}
	}
	return op.answer
}

// newKeyOperation returns nil if the request must go alone. A call of its own also reports a
// context that has ended, and a request that cannot be encoded.
func newKeyOperation(ctx *lazyLimit, request proto.Message) *keyOperation {
	size := proto.Size(request)
	if _, own := metadata.FromOutgoingContext(ctx.parent); own || size > gatheredBytesMax {
		return nil
	}
	encoded, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(nil, request)
	if err != nil || ctx.Err() != nil {
		return nil
	}
	op := &keyOperation{tag: tagGet, request: encoded, deadline: ctx.deadline}
	switch request.(type) {
	case *pb.TxnRequest:
		op.tag = tagTxn
	case *pb.CommitRequest:
		op.tag = tagCommit
	}
	op.done = make(chan struct{})
	return op
}

// joinLane returns no batch if the attempt may leave at once. The caller must then end its call.
func (c *Client) joinLane(way keyWay, op *keyOperation) (*keyLane, *keyBatch) {
	c.keyLanes.Lock()
	defer c.keyLanes.Unlock()
	l := c.keyLanes.byWay[way]
	if l == nil {
		l = &keyLane{client: c, way: way}
		c.keyLanes.byWay[way] = l
	}
	if l.open < openCallsMax {
		l.open++
		return l, nil
	}
	bytes := len(op.request) + operationOverhead
	if l.waiting != nil && l.waiting.bytes+bytes > keyBatchBytesMax {
		l.dispatch()
	}
	if l.waiting == nil {
		l.beginBatch()
	}
	b := l.waiting
	b.operations, b.bytes = append(b.operations, op), b.bytes+bytes
	b.callers.Add(1)
	if op.deadline.After(b.deadline) {
		b.deadline = op.deadline
	}
	if len(b.operations) == batchOperationsMax {
		l.dispatch()
	}
	return l, b
}

// beginBatch needs the mutex.
func (l *keyLane) beginBatch() {
	b := &keyBatch{lane: l}
	l.waiting, b.timer = b, time.AfterFunc(gatherWaitMax, func() {
		l.client.keyLanes.Lock()
		defer l.client.keyLanes.Unlock()
		if l.waiting == b {
			l.dispatch()
		}
	})
}

// dispatch lets the waiting batch leave. It needs the mutex.
func (l *keyLane) dispatch() {
	b := l.waiting
	b.timer.Stop()
	l.waiting, l.open = nil, l.open+1
	var ctx context.Context
	ctx, b.cancel = context.WithDeadline(l.client.life, b.deadline)
	run := func() {
		defer l.endCall()
		defer b.cancel()
		b.send(ctx)
	}
	if !l.client.spawn(run) {
		// The client is closed, so this only fails the operations.
		go run()
	}
}

func (l *keyLane) endCall() {
	l.client.keyLanes.Lock()
	defer l.client.keyLanes.Unlock()
	if l.open--; l.waiting != nil {
		l.dispatch()
	} else if l.open == 0 {
		delete(l.client.keyLanes.byWay, l.way)
	}
}
