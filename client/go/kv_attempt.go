package quorum

// One attempt of a Get, a Txn or a Commit, and the context of the whole call.

import (
	"context"
	"sync"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"
)

// keyAnswer is the end of one attempt.
type keyAnswer struct {
	get       *pb.GetKeyResponse
	txn       *pb.TxnResponse
	duplicate bool

	failure *Error
	// Whether a write has certainly not left the client.
	unsent bool
	// Whether the failure is that of a whole batch, so that its code says nothing about this request.
	shared bool
}

// callAlone gives the attempt a call of its own. If that fails, it changes the options to avoid its
// node.
func (c *Client) callAlone(
	ctx context.Context, w *routeOptions, limit time.Duration, request proto.Message,
) (a keyAnswer) {
	var node peer.Peer
	switch request := request.(type) {
	case *pb.GetKeyRequest:
		a.get, a.failure, _ = invokeOnce(ctx, c, w, limit, c.keys.Get, request)
	case *pb.TxnRequest:
		a.txn, a.failure, _ = invokeOnce(ctx, c, w, limit, c.keys.Txn, request, grpc.Peer(&node))
	case *pb.CommitRequest:
		var answer *pb.CommitResponse
		// Without a buffer, gRPC cannot hide an attempt, whatever the program's service config says.
		answer, a.failure, _ = invokeOnce(ctx, c, w, limit, c.commits.Commit, request,
			grpc.Peer(&node), grpc.MaxRetryRPCBufferSize(0))
		a.txn, a.duplicate = answer.GetTxn(), answer.GetDuplicate()
	}
	a.unsent = node.Addr == nil
	return a
}

// lazyLimit is the context of [Client.limit], which it builds only when somebody needs its channel.
// That costs a timer and a mutex that all calls share, and most gathered calls can do without.
type lazyLimit struct {
	parent   context.Context
	client   *Client
	deadline time.Time
	// Whether the deadline is the default one, and not that of the parent.
	isDefault bool

	once  sync.Once
	built context.Context
	// Nil until the context is built.
	cancel context.CancelFunc
}

// limitLazily returns a context that the caller must release.
func (c *Client) limitLazily(ctx context.Context) *lazyLimit {
	deadline, limited := ctx.Deadline()
	if !limited {
		deadline = time.Now().Add(defaultTimeout)
	}
	return &lazyLimit{parent: ctx, client: c, deadline: deadline, isDefault: !limited}
}

func (l *lazyLimit) build() context.Context {
	l.once.Do(func() {
		l.built, l.cancel = l.client.bind(l.parent)
		if unbind := l.cancel; l.isDefault {
			ctx, cancel := context.WithDeadline(l.built, l.deadline)
			l.built, l.cancel = ctx, func() { cancel(); unbind() }
		}
	})
	return l.built
}

// release needs no lock, because another goroutine gets the context only after it is built.
func (l *lazyLimit) release() {
	if l.cancel != nil {
		l.cancel()
	}
}

// doneWithin is Done for a wait that ends by itself after the limit, and when the client closes.
func (l *lazyLimit) doneWithin(limit time.Duration) <-chan struct{} {
	if l.isDefault && time.Until(l.deadline) <= limit {
		return l.Done()
	}
	return l.parent.Done()
}

func (l *lazyLimit) Deadline() (time.Time, bool) { return l.deadline, true }

func (l *lazyLimit) Done() <-chan struct{} { return l.build().Done() }

func (l *lazyLimit) Value(key any) any { return l.build().Value(key) }

func (l *lazyLimit) Err() error {
	if l.parent.Err() == nil && l.client.life.Err() == nil && time.Until(l.deadline) > 0 {
		return nil
	}
	return l.build().Err()
}
