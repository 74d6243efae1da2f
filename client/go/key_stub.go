package quorum

import (
	"cmp"
	"context"
	"io"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
)

// The heartbeat of a Watch without a progress_interval.
const defaultProgressInterval = 5 * time.Second

// Keys returns the generated stub of KeyService, with the client's nodes and credentials. Get and
// List leave a node that does not answer, and a Watch or a Batch there ends with Unavailable. A
// write is one attempt. The caller handles unknown outcomes and resumes a Watch; [Client.KV] does
// both.
func (c *Client) Keys() pb.KeyServiceClient { return pb.NewKeyServiceClient(keyConnection{c}) }

// History returns the generated stub of HistoryService, with the client's nodes and credentials.
// Its calls are repeated after transient errors, and leave a node that does not answer.
func (c *Client) History() pb.HistoryServiceClient {
	return pb.NewHistoryServiceClient(keyConnection{c})
}

// keyConnection gives each call of the stub a route. Requests and errors pass unchanged.
type keyConnection struct{ client *Client }

func (k keyConnection) Invoke(
	ctx context.Context, method string, request, answer any, options ...grpc.CallOption,
) error {
	var w routeOptions
	if !mayArriveTwice(request) {
		// Only its own node can tell the outcome of a write.
		w.onSilent = func() {}
	}
	for ; ; w.pace.moves++ {
		r := k.client.nodes.route(ctx, w)
		r.expect(0)
		late := time.AfterFunc(keyAttemptTimeout, func() { k.leaveIfCutOff(r) })
		err := k.client.connection.Invoke(r.ctx, method, request, answer, options...)
		late.Stop()
		if r.close(); err == nil || context.Cause(r.ctx) != errSilent {
			return err
		}
		w.avoid, _ = r.taken()
	}
}

// leaveIfCutOff takes the place of a timeout, which would fail a slow call that fits its deadline.
func (k keyConnection) leaveIfCutOff(r *route) {
	for more := true; more; more = sleep(r.ctx, keyAttemptTimeout) {
		_, node := r.taken()
		if node != 0 && cmp.Or(k.client.nodeNearController(r.ctx, node), node) != node {
			r.leave()
		}
	}
}

func (k keyConnection) NewStream(
	ctx context.Context, kind *grpc.StreamDesc, method string, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	r := k.client.nodes.route(ctx, routeOptions{})
	r.expect(0)
	defer r.heard()
	stream, err := k.client.connection.NewStream(r.ctx, kind, method, options...)
	if err != nil {
		r.close()
		return nil, r.statusOf(err).Err()
	}
	return &stubWatch{ClientStream: stream, route: r}, nil
}

// stubWatch probes its node while a message is late.
type stubWatch struct {
	grpc.ClientStream
	route     *route
	heartbeat time.Duration
	begun     bool
}

func (s *stubWatch) SendMsg(message any) error {
	request, _ := message.(*pb.WatchRequest)
	s.heartbeat = cmp.Or(request.GetProgressInterval().AsDuration(), defaultProgressInterval)
	return s.ClientStream.SendMsg(message)
}

func (s *stubWatch) RecvMsg(message any) error {
	// On a slow link, the state delays the probes. It would never arrive if each new stream ended for
	// that, so the stream stays from its headers until `synced`.
	loading := pace{transfer: true, moves: 1}
	if !s.begun {
		s.begun = true
		s.route.expect(0)
		_, _ = s.Header() // RecvMsg returns the error.
		s.route.setPace(loading)
	}
	s.route.expect(s.heartbeat)
	err := s.ClientStream.RecvMsg(message)
	s.route.heard()
	switch response, _ := message.(*pb.WatchResponse); {
	case err != nil:
		if s.route.close(); err != io.EOF && context.Cause(s.route.ctx) == errSilent {
			return s.route.statusOf(err).Err()
		}
	case response.GetSynced():
		s.route.setPace(pace{})
	case response.GetReset_():
		s.route.setPace(loading)
	}
	return err
}
