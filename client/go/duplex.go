package quorum

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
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

// switchboard opens streams in both directions for one goroutine, which must never wait for a node.
type switchboard[Request, Answer any] struct {
	call func(context.Context, ...grpc.CallOption) (grpc.BidiStreamingClient[Request, Answer], error)
	// A stream fails if it brings nothing for so long. 0 means no limit.
	silenceMax time.Duration
	arrivals   chan arrival[Request, Answer]
	goroutines sync.WaitGroup
}

// duplex is one stream of a switchboard.
type duplex[Request, Answer any] struct {
	requests *mailbox[*Request]
	close    context.CancelFunc
	// The node's address; nil until the stream is open.
	node atomic.Pointer[string]
}

// arrival has an answer, or the end of its stream. The cause of a normal end is io.EOF.
type arrival[Request, Answer any] struct {
	from    *duplex[Request, Answer]
	answer  *Answer
	failure *Error
}

// open prefers another node than that of the stream to avoid, which may be nil.
func (s *switchboard[Request, Answer]) open(
	ctx context.Context, avoid *duplex[Request, Answer],
) *duplex[Request, Answer] {
	d := &duplex[Request, Answer]{requests: newMailbox[*Request]()}
	ctx, d.close = context.WithCancel(ctx)
	avoided := ""
	if avoid != nil {
		avoided = orZero(avoid.node.Load())
	}
	s.goroutines.Go(func() {
		defer d.close()
		s.deliver(ctx, arrival[Request, Answer]{from: d, failure: s.run(ctx, d, avoided)})
	})
	return d
}

func (s *switchboard[Request, Answer]) deliver(ctx context.Context, a arrival[Request, Answer]) {
	select {
	case s.arrivals <- a:
	case <-ctx.Done():
	}
}

func (s *switchboard[Request, Answer]) run(
	ctx context.Context, d *duplex[Request, Answer], avoided string,
) *Error {
	// gRPC takes the nodes in turn, but other calls take turns too. It may know only one node.
	const triesMax = 4
	for try := 1; ; try++ {
		own, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := s.call(own, grpc.WaitForReady(true))
		if err != nil {
			return errorOf(status.Convert(err))
		}
		if node, known := peer.FromContext(stream.Context()); known {
			if node.Addr.String() == avoided && try < triesMax {
				cancel()
				continue
			}
			d.node.Store(new(node.Addr.String()))
		}
		s.goroutines.Go(func() { d.send(own, stream) })
		return s.receive(ctx, d, stream, cancel)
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

func (s *switchboard[Request, Answer]) receive(
	ctx context.Context, d *duplex[Request, Answer],
	stream grpc.BidiStreamingClient[Request, Answer], cancel context.CancelFunc,
) *Error {
	for {
		inTime := func() bool { return true }
		if s.silenceMax > 0 {
			inTime = time.AfterFunc(s.silenceMax, cancel).Stop
		}
		answer, err := stream.Recv()
		switch {
		case !inTime():
			return &Error{Code: codes.Unavailable, Message: "the node sent nothing, not even a heartbeat"}
		case err == io.EOF:
			return &Error{Code: codes.Unavailable, Message: "the node has ended the stream", cause: err}
		case err != nil:
			return errorOf(status.Convert(err))
		}
		s.deliver(ctx, arrival[Request, Answer]{from: d, answer: answer})
	}
}
