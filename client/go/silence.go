package quorum

// A machine that loses its power or its network closes no connection, and a late answer proves
// nothing, because a healthy node may be waiting for a leader. So a caller that waits makes the
// pool probe its node, with a call that a node answers at once. A missing answer still does not say
// whose fault it is: the client itself may have been paused, or be cut off. So the node counts as
// silent only when another node answers a probe that was sent later. All its calls then move.

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// A caller waits so long before each probe.
	probeDelay   = 250 * time.Millisecond
	probeTimeout = 750 * time.Millisecond
	// How long a slow link keeps its raised probe timeout.
	slowLinkTime = time.Minute
	// The other nodes that are probed when a probe is overdue.
	comparedNodesMax = 2

	// For this time after a node has become silent, a forwarded attempt gets the shorter timeout.
	electionTime           = 10 * time.Second
	electionAttemptTimeout = 500 * time.Millisecond
)

var (
	errSilent = errors.New("the node is unresponsive")
	errLate   = errors.New("timed out waiting for a response")
)

// watch checks a new connection, and then probes it on demand until the connection ends.
func (p *pool) watch(ctx context.Context, l *link, stub pb.AdminServiceClient) {
	for failures := 0; ctx.Err() == nil; {
		probeRequests, problem := p.probe(ctx, l, stub, failures)
		switch {
		case errors.Is(problem, errOtherCluster):
			// Behind a proxy, the node can change while the connection stays.
			sleep(ctx, refreshInterval)
		case problem != nil:
			sleep(ctx, backoffAfter(failures, errorOf(status.Convert(problem))))
			failures++
		default:
			failures = 0
			select {
			case <-probeRequests:
			case <-ctx.Done():
			}
		}
	}
}

// probe returns a problem if the link needs another probe before it can be used.
func (p *pool) probe(
	ctx context.Context, l *link, stub pb.AdminServiceClient, failures int,
) (probeRequests <-chan struct{}, problem error) {
	// The context ends under the mutex, when the link's state passes to another connection.
	update := func(apply func()) {
		p.mutex.Lock()
		defer p.mutex.Unlock()
		if ctx.Err() == nil {
			apply()
		}
	}
	began, limit, open := time.Now(), probeTimeout, true
	update(func() {
		if l.probing = true; began.Before(l.probeTimeoutUntil) {
			limit = l.probeTimeout
		}
		// An answer after a long freeze must not pass for that of a slow link.
		if l.checked {
			failures = 0
		}
	})
	defer time.AfterFunc(limit, func() {
		update(func() {
			if open {
				p.compare(l)
			}
		})
	}).Stop()
	answer, err := p.describe(ctx, stub, failures)
	update(func() {
		wasUsable := l.usable()
		open, l.probing, l.overdueSince = false, false, time.Time{}
		if err == nil || Reason(err) != "" {
			p.markResponsive(l, time.Since(began))
		}
		p.check(l, answer, err)
		if l.usable() && err == nil {
			p.failOverOverdue(l, began)
		}
		if !wasUsable || !l.usable() {
			p.publish()
		}
		if probeRequests = l.probeRequests; !l.checked || l.silent {
			problem = cmp.Or(l.problem, errSilent)
		}
	})
	return probeRequests, problem
}

// describe waits longer after each failure, so that a slow node can pass its check.
func (p *pool) describe(
	ctx context.Context, stub pb.AdminServiceClient, failures int,
) (*pb.DescribeClusterResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, pace{expiries: failures}.limit(attemptTimeout))
	defer cancel()
	request := &pb.DescribeClusterRequest{NoForward: true}
	answer, err := stub.DescribeCluster(ctx, request)
	// The interceptors of the channel do not see this call.
	if token := p.client.token; token != nil && token.note(err) {
		answer, err = stub.DescribeCluster(ctx, request)
	}
	return answer, err
}

// The callers of the next four hold the mutex.

// compare probes other nodes, because the probe of this one is overdue.
func (p *pool) compare(l *link) {
	l.overdueSince = time.Now()
	asked := 0
	for _, other := range p.links {
		if asked < comparedNodesMax && other.usable() && other.overdueSince.IsZero() &&
			(l.differs(other) || l.spare || other.spare) {
			other.requestProbe()
			asked++
		}
	}
}

func (l *link) requestProbe() {
	select {
	case l.probeRequests <- struct{}{}:
	default:
	}
}

// failOverOverdue moves all calls away from the nodes whose probes were overdue when another probe
// began, which has its answer now.
func (p *pool) failOverOverdue(answered *link, began time.Time) {
	for _, l := range p.links {
		if l.overdueSince.IsZero() || l.overdueSince.After(began) || !l.checked || l.silent ||
			!l.differs(answered) {
			continue
		}
		l.silent, l.problem = true, errSilent
		p.electionUntil = time.Now().Add(electionTime)
		address := l.address.Addr
		p.client.logAsync(func() {
			p.client.logger().Warn("quorum: a node is unresponsive; failing over", "address", address)
		})
		for r := range l.routes {
			r.leave()
		}
	}
}

// markResponsive notes an answer. A node that was left although it answers has a slow link, on
// which moving would only lose the bytes that are in flight.
func (p *pool) markResponsive(l *link, took time.Duration) {
	l.answeredAt = time.Now()
	if l.silent && took >= probeTimeout {
		l.probeTimeout, l.probeTimeoutUntil = 2*took, l.answeredAt.Add(slowLinkTime)
	}
	if l.silent && l.healthy {
		l.problem = nil
	}
	l.silent = false
}

// suspect probes the links that fit, unless they have just answered.
func (p *pool) suspect(fits func(*link) bool) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	for _, l := range p.links {
		if l.checked && !l.probing && time.Since(l.answeredAt) >= probeDelay && fits(l) {
			l.requestProbe()
		}
	}
}

// suspectBusy is for a caller that does not know which stream it waits for.
func (p *pool) suspectBusy() { p.suspect(func(l *link) bool { return len(l.routes) > 0 }) }

type routeKey struct{}

// routeOf returns nil unless the context is that of a route.
func routeOf(ctx context.Context) *route {
	r, _ := ctx.Value(routeKey{}).(*route)
	return r
}

// routeOptions is what a call or stream asks of the pool.
type routeOptions struct {
	// The node to take if it is usable; 0 means any.
	prefer int32
	// The node to take unless it has lately failed (kv_leaders.go); 0 means none.
	hint int32
	// The link whose node to take last; may be nil.
	avoid *link
	// Replaces the cancellation of the call when its node is silent. It runs with the pool's mutex.
	onSilent func()
	// The route's mutex guards it, because it changes while a stream runs.
	pace pace
}

// route is the way of one attempt of a call, or of one stream.
type route struct {
	routeOptions
	pool   *pool
	ctx    context.Context
	cancel context.CancelCauseFunc
	// The pool's mutex guards these three. The link is nil until gRPC has picked.
	link   *link
	hinted bool
	// Whether an operation of its batch has failed, so that a normal end does not speak for the node.
	failedInPart bool

	mutex   sync.Mutex
	timer   *time.Timer
	waiting bool
	// The start of the wait, and its usual limit; 0 means none.
	since time.Time
	usual time.Duration
}

// route returns a route whose context the call must get. The caller must close it.
func (p *pool) route(ctx context.Context, w routeOptions) *route {
	r := &route{routeOptions: w, pool: p}
	r.ctx, r.cancel = context.WithCancelCause(context.WithValue(ctx, routeKey{}, r))
	return r
}

func (r *route) close() {
	r.cancel(nil)
	r.heard()
}

func (r *route) leave() {
	if r.onSilent != nil {
		r.onSilent()
	} else if !r.currentPace().stays() {
		r.cancel(errSilent)
	}
}

func (r *route) currentPace() pace {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return r.pace
}

func (r *route) setPace(p pace) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.pace = p
}

// require is like expect, and also cancels the route after the time that its pace makes of usual.
func (r *route) require(within, usual time.Duration) {
	r.expect(within)
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.since, r.usual = time.Now(), usual
}

// expect says that the node should send something within this time. Probes begin when that is
// late, and go on until heard is called.
func (r *route) expect(within time.Duration) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	switch {
	case r.waiting:
	case r.timer == nil:
		r.timer = time.AfterFunc(within+probeDelay, r.late)
	default:
		r.timer.Reset(within + probeDelay)
	}
	r.waiting = true
}

func (r *route) heard() {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.waiting {
		r.waiting, r.usual = false, 0
		r.timer.Stop()
	}
}

func (r *route) late() {
	r.pool.suspect(func(l *link) bool { return l == r.link })
	r.pool.openSpare()
	r.pool.checkStuck()
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.usual > 0 && time.Since(r.since) >= r.pace.limit(r.usual) {
		r.cancel(errLate)
	}
	if r.waiting && r.ctx.Err() == nil {
		r.timer.Reset(probeDelay)
	}
}

// taken returns the link of the route and its node. They are nil and 0 until gRPC has picked.
func (r *route) taken() (*link, int32) {
	r.pool.mutex.Lock()
	defer r.pool.mutex.Unlock()
	if r.link == nil {
		return nil, 0
	}
	return r.link, r.link.node
}

// statusOf tells the cause of a call that the pool has cancelled.
func (r *route) statusOf(err error) *status.Status {
	s := status.Convert(err)
	if s.Code() == codes.Canceled && context.Cause(r.ctx) == errLate {
		return status.New(codes.DeadlineExceeded, errLate.Error())
	}
	if s.Code() == codes.Canceled && context.Cause(r.ctx) == errSilent {
		if l, _ := r.taken(); l != nil {
			return status.Newf(codes.Unavailable, "%s: %v", l.address.Addr, errSilent)
		}
	}
	return s
}
