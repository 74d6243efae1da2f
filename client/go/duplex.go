package quorum

import (
	"context"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// mailbox is a queue with one reader. Its writers never wait.
type mailbox[T any] struct {
	// Has a value if the queue may have items.
	filled chan struct{}
	mutex  sync.Mutex
	items  []T
}

func newMailbox[T any]() *mailbox[T] { return &mailbox[T]{filled: make(chan struct{}, 1)} }

func (m *mailbox[T]) post(item T) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.items = append(m.items, item)
	select {
	case m.filled <- struct{}{}:
	default:
	}
}

func (m *mailbox[T]) take() []T {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	items := m.items
	m.items = nil
	return items
}

// streamGroup opens streams in both directions for one goroutine, which must never wait for a node.
type streamGroup[Request, Answer any] struct {
	call  func(context.Context, ...grpc.CallOption) (grpc.BidiStreamingClient[Request, Answer], error)
	nodes *pool
	// The time between the node's heartbeats; 0 if it sends none.
	heartbeat  time.Duration
	arrivals   chan arrival[Request, Answer]
	goroutines sync.WaitGroup
}

// duplex is one stream of a streamGroup.
type duplex[Request, Answer any] struct {
	requests *mailbox[*Request]
	*route
}

// arrival has an answer, or the end of its stream. The cause of a normal end is io.EOF.
type arrival[Request, Answer any] struct {
	from    *duplex[Request, Answer]
	answer  *Answer
	failure *Error
}

// elsewhere prefers another node than that of this stream, which may be nil.
func (d *duplex[Request, Answer]) elsewhere() (w routeOptions) {
	if d != nil {
		w.avoid, _ = d.taken()
	}
	return w
}

// open starts a stream. It fails when its node is silent, unless onSilent is set.
func (s *streamGroup[Request, Answer]) open(
	ctx context.Context, w routeOptions,
) *duplex[Request, Answer] {
	d := &duplex[Request, Answer]{requests: newMailbox[*Request](), route: s.nodes.route(ctx, w)}
	d.expect(0)
	s.goroutines.Go(func() {
		failure := s.run(d)
		closed := d.ctx.Err() != nil && context.Cause(d.ctx) == context.Canceled
		if d.close(); !closed {
			s.deliver(ctx, arrival[Request, Answer]{from: d, failure: failure})
		}
	})
	return d
}

func (s *streamGroup[Request, Answer]) deliver(
	ctx context.Context, a arrival[Request, Answer],
) bool {
	select {
	case s.arrivals <- a:
		return true
	case <-ctx.Done():
		return false
	}
}

func (s *streamGroup[Request, Answer]) run(d *duplex[Request, Answer]) *Error {
	stream, err := s.call(d.ctx, grpc.WaitForReady(true))
	if err != nil {
		return errorOf(d.statusOf(err))
	}
	s.goroutines.Go(func() { d.send(d.ctx, stream) })
	for {
		if s.heartbeat > 0 {
			d.require(s.heartbeat, s.heartbeat+heartbeatDelayMax)
		}
		answer, err := stream.Recv()
		switch d.heard(); {
		case err == io.EOF:
			return &Error{Code: codes.Unavailable, Message: "the node closed the stream", cause: err}
		case err != nil:
			return errorOf(d.statusOf(err))
		}
		if !s.deliver(d.ctx, arrival[Request, Answer]{from: d, answer: answer}) {
			// A later message must not follow the one that is dropped.
			return errorOf(d.statusOf(status.FromContextError(d.ctx.Err()).Err()))
		}
	}
}

func (d *duplex[Request, Answer]) send(
	ctx context.Context, stream grpc.BidiStreamingClient[Request, Answer],
) {
	for {
		select {
		case <-d.requests.filled:
		case <-ctx.Done():
			return
		}
		for _, request := range d.requests.take() {
			// Recv tells why the stream has ended.
			if stream.Send(request) != nil {
				return
			}
		}
	}
}
