package quorum

import (
	"context"
	"io"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
)

const (
	// A stream carries one request at a time.
	streamsMax = 16
	// So many requests may always be in flight, so that one writer can fill its window.
	requestsFree = 1 + followersMax
	// Further ones may while fewer than two count. A request counts while it is young, so that
	// neither a long round trip nor a partition without a leader limits the others.
	countedMax = 2
	youngAge   = 10 * time.Millisecond
	// A larger request always counts, because many of them would all time out on a slow link.
	smallRequestBytesMax = 128 << 10
	// A node ends a stream that is idle for a second.
	streamIdleMax     = 500 * time.Millisecond
	requestBytesMax   = 1 << 20
	requestBatchesMax = 1000
)

// attempt is one try of one batch. Its entry never changes, because a request may outlast its
// caller's wait.
type attempt struct {
	at      partitionName
	topicID uint64
	entry   *pb.AppendBatchRequest_Partition
	records int64
	bytes   int
	timeout time.Duration
	// The link of the last failure, which a call of its own takes last. May be nil.
	avoid *link
	pace  pace

	// Only an attempt that was posted has these. The gatherer's mutex guards the time.
	gatherer *gatherer
	leftAt   time.Time
	// Closed when the result is set.
	done   chan struct{}
	result result
}

func (a *attempt) isDone() bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}

func (a *attempt) hasFailed() bool { return a.isDone() && a.result.failure != nil }

// await returns as soon as the context ends, and then takes the attempt back if it still can.
func (a *attempt) await(ctx context.Context) result {
	select {
	case <-a.done:
	case <-ctx.Done():
	}
	if a.isDone() {
		return a.result
	}
	g := a.gatherer
	g.mutex.Lock()
	defer g.mutex.Unlock()
	if i := slices.Index(g.queue, a); i >= 0 {
		g.queue = slices.Delete(g.queue, i, i+1)
		return result{failure: interrupted(ctx, nil).with(ErrRefused)}
	}
	return result{failure: interrupted(ctx, nil).with(ErrUnknown)}
}

type result struct {
	committed *pb.AppendBatchResponse_Committed
	// Its outcome is that of this attempt alone.
	failure *Error
	// Whether the failure is that of a gathered request as a whole.
	shared bool
	// The way that the attempt took. Nil if the caller has not waited for its end.
	route *route
}

func (r result) via(way *route) result {
	r.route = way
	return r
}

// gatherer sends the batches of all writers of a client, many in one request, on streams that stay
// open while there is work. A client has one for each leader.
type gatherer struct {
	client *Client
	// The node to send to; 0 means any.
	node int32
	// Has a value for each idle goroutine that has been woken.
	wake chan struct{}
	// Whether the last request had several batches, or ran beside another. A single writer gains
	// nothing by waiting.
	concurrent atomic.Bool

	mutex   sync.Mutex
	queue   []*attempt
	workers int
	// The workers that wait and have not been woken.
	idle int
	// The workers that will look at the queue before they send anything.
	waking int
	// The requests without an answer, and those of them that count.
	inFlight int
	counted  int
}

func (c *Client) gathererOf(node int32) *gatherer {
	g, found := c.gatherers.Load(node)
	if !found {
		g, _ = c.gatherers.LoadOrStore(node,
			&gatherer{client: c, node: node, wake: make(chan struct{}, streamsMax)})
	}
	return g.(*gatherer)
}

// yieldWhileGrowing yields for as long as a queue grows. One answer wakes many callers, and each
// appends again at once. Without this, the next request would leave with only the first of them.
func yieldWhileGrowing[T any](mutex *sync.Mutex, queue *[]T) {
	const turnsMax = 8
	for turn, before := 0, -1; turn < turnsMax; turn++ {
		runtime.Gosched()
		mutex.Lock()
		now := len(*queue)
		mutex.Unlock()
		if now == before {
			return
		}
		before = now
	}
}

// sendAlone gives the attempt a call of its own.
func (g *gatherer) sendAlone(ctx context.Context, try attempt) result {
	answer, r, failure := g.call(ctx, g.requestOf([]*attempt{&try}),
		routeOptions{avoid: try.avoid, pace: try.pace})
	if failure != nil {
		return result{failure: failure, route: r}
	}
	return resultOf(entriesOf(answer)[try.at]).via(r)
}

// post queues the attempt for a shared request. The caller must await it.
func (g *gatherer) post(try attempt) *attempt {
	try.gatherer, try.done = g, make(chan struct{})
	g.mutex.Lock()
	defer g.mutex.Unlock()
	g.queue = append(g.queue, &try)
	g.wakeWorker()
	return &try
}

// timeSinceLeaving returns 0 while the attempt is in the queue.
func (g *gatherer) timeSinceLeaving(try *attempt) time.Duration {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	if try.leftAt.IsZero() {
		return 0
	}
	return time.Since(try.leftAt)
}

// isCrowded tells whether more requests are in flight than one writer can cause.
func (g *gatherer) isCrowded() bool {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	return g.inFlight > requestsFree
}

// hasRoom tells whether a further request may leave. The caller holds the mutex.
func (g *gatherer) hasRoom() bool {
	return g.inFlight < requestsFree || g.counted < countedMax
}

// wakeWorker sends a worker to the queue, unless one is on its way or no request may leave. The
// caller holds the mutex.
func (g *gatherer) wakeWorker() {
	switch {
	case g.waking > 0 || len(g.queue) == 0 || !g.hasRoom():
	case g.idle > 0:
		g.idle--
		g.waking++
		g.wake <- struct{}{}
	case g.workers < streamsMax && g.client.spawn(g.work):
		g.workers++
		g.waking++
	}
}

func (g *gatherer) work() {
	var stream appendStream
	defer stream.close()
	for {
		if tries, bytes := g.take(); tries != nil {
			g.serve(&stream, tries, bytes)
		} else if !g.awaitWork() {
			return
		}
	}
}

// serve sends one request, and hands out its results.
func (g *gatherer) serve(stream *appendStream, tries []*attempt, bytes int) {
	var aging *time.Timer
	if bytes <= smallRequestBytesMax {
		aging = time.AfterFunc(youngAge, g.uncount)
	}
	p := pace{transfer: bytes > promptBytesMax}
	for _, try := range tries {
		p.moves, p.expiries = max(p.moves, try.pace.moves), max(p.expiries, try.pace.expiries)
	}
	answer, r, failure := stream.exchange(g.client, g.node, g.requestOf(tries), p)
	entries := entriesOf(answer)
	for _, try := range tries {
		if failure != nil {
			try.result = result{failure: failure, shared: true, route: r}
		} else {
			try.result = resultOf(entries[try.at]).via(r)
		}
		close(try.done)
	}
	g.mutex.Lock()
	defer g.mutex.Unlock()
	g.inFlight--
	if aging == nil || aging.Stop() {
		g.counted--
	}
	// The batches that come before the next take need no other worker.
	g.waking++
}

func (g *gatherer) uncount() {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	g.counted--
	g.wakeWorker()
}

// take returns the attempts of the next request. If there are none, the worker counts as idle.
func (g *gatherer) take() (tries []*attempt, bytes int) {
	if g.concurrent.Load() {
		yieldWhileGrowing(&g.mutex, &g.queue)
	}
	g.mutex.Lock()
	defer g.mutex.Unlock()
	g.waking--
	if len(g.queue) == 0 || !g.hasRoom() {
		g.idle++
		return nil, 0
	}
	named, now := map[partitionName]bool{}, time.Now()
	for _, try := range g.queue {
		full := bytes+try.bytes > requestBytesMax || len(tries) == requestBatchesMax
		// Two producers may write to one partition, which a request must not name twice.
		if len(tries) > 0 && (full || named[try.at]) {
			break
		}
		tries, named[try.at], try.leftAt = append(tries, try), true, now
		bytes += try.bytes
	}
	g.queue = slices.Delete(g.queue, 0, len(tries))
	g.inFlight++
	g.counted++
	g.concurrent.Store(len(tries) > 1 || g.workers-g.idle > 1)
	g.wakeWorker()
	return tries, bytes
}

// awaitWork waits for work. It returns false if the worker must end.
func (g *gatherer) awaitWork() bool {
	select {
	case <-g.wake:
		return true
	case <-time.After(streamIdleMax):
	case <-g.client.life.Done():
	}
	g.mutex.Lock()
	defer g.mutex.Unlock()
	select {
	case <-g.wake:
		return true
	default:
		g.idle--
		g.workers--
		return false
	}
}

func (g *gatherer) requestOf(tries []*attempt) *pb.AppendBatchRequest {
	request := &pb.AppendBatchRequest{ClusterId: g.client.clusterID}
	timeout := attemptTimeout
	var topic *pb.AppendBatchRequest_Topic
	for _, try := range tries {
		if topic == nil || topic.Topic != try.at.topic || topic.GetTopicId() != try.topicID {
			topic = &pb.AppendBatchRequest_Topic{Topic: try.at.topic, TopicId: unlessZero(try.topicID)}
			request.Topics = append(request.Topics, topic)
		}
		topic.Partitions = append(topic.Partitions, try.entry)
		timeout = min(timeout, try.timeout)
	}
	request.Timeout = durationpb.New(timeout)
	return request
}

func (g *gatherer) call(
	ctx context.Context, request *pb.AppendBatchRequest, w routeOptions,
) (*pb.AppendBatchResponse, *route, *Error) {
	ctx, cancel := context.WithTimeout(ctx, w.pace.limit(request.Timeout.AsDuration()+answerGrace))
	defer cancel()
	w.prefer = g.node
	r := g.client.nodes.route(ctx, w)
	defer r.close()
	r.expect(0)
	var node peer.Peer
	answer, err := g.client.log.AppendBatch(r.ctx, request, grpc.Peer(&node))
	switch {
	case err == nil:
		return answer, r, nil
	case node.Addr == nil:
		// The call never had a connection.
		return nil, r, errorOf(status.Convert(err)).with(ErrRefused)
	}
	return nil, r, appendErrorOf(r.statusOf(err))
}

// appendStream opens a stream when it needs one.
type appendStream struct {
	stream pb.LogService_AppendStreamClient
	route  *route
	// Whether it has missed its node, so that it must not be used again.
	misrouted bool
}

func (s *appendStream) close() {
	if s.route != nil {
		s.route.close()
	}
	*s = appendStream{}
}

func (s *appendStream) exchange(
	c *Client, node int32, request *pb.AppendBatchRequest, p pace,
) (answer *pb.AppendBatchResponse, _ *route, failure *Error) {
	// The pool may have cancelled the stream while it was idle. And only the first request of a
	// stream may take more than a second to arrive.
	if s.stream == nil || s.misrouted || p.transfer || s.route.ctx.Err() != nil {
		s.close()
		s.route = c.nodes.route(c.life, routeOptions{prefer: node})
	}
	r := s.route
	r.setPace(p)
	r.require(0, request.Timeout.AsDuration()+answerGrace)
	defer func() {
		if r.heard(); failure != nil {
			s.close()
		}
	}()
	var err error
	if s.stream == nil {
		if s.stream, err = c.log.AppendStream(r.ctx); err != nil {
			return nil, r, errorOf(r.statusOf(err)).with(ErrRefused)
		}
		_, taken := r.taken()
		s.misrouted = node != 0 && taken != node
	}
	// After io.EOF, Recv tells why the stream has ended.
	if err = s.stream.Send(request); err == nil || err == io.EOF {
		answer, err = s.stream.Recv()
	}
	if err != nil {
		return nil, r, appendErrorOf(r.statusOf(err))
	}
	return answer, r, nil
}

func entriesOf(answer *pb.AppendBatchResponse) map[partitionName]*pb.AppendBatchResponse_Partition {
	entries := map[partitionName]*pb.AppendBatchResponse_Partition{}
	for _, topic := range answer.GetTopics() {
		for _, entry := range topic.Partitions {
			entries[partitionName{topic.Topic, entry.GetPartition()}] = entry
		}
	}
	return entries
}

func resultOf(entry *pb.AppendBatchResponse_Partition) result {
	switch committed := entry.GetCommitted(); {
	case committed != nil && committed.BaseOffset != nil:
		return result{committed: committed}
	case entry.GetRefused() != nil:
		return result{failure: errorOf(status.FromProto(entry.GetRefused())).with(ErrRefused)}
	case entry.GetUnknown() != nil:
		return result{failure: errorOf(status.FromProto(entry.GetUnknown())).with(ErrUnknown)}
	}
	return result{failure: &Error{
		Code: codes.Internal, Message: "malformed response: no outcome", outcome: ErrUnknown}}
}
