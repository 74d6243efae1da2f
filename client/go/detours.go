package quorum

// Two faults that the probes of silence.go cannot settle. A node that is cut off from its peers
// answers them, but holds each call until its timeout. So a node where that happens becomes the
// last choice. And a client behind a load balancer has no second node to compare or to choose. So
// it opens spare connections to its one address, which may lead to other nodes. And it asks the
// resolver for the other addresses of its names.

import (
	"cmp"
	"context"
	"slices"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	avoidanceTime = time.Minute

	sparesMax = 3
	// The time that a new connection gets before a spare one is opened in addition.
	spareDelay = time.Second
	// Only an older spare is replaced, so that an outage causes few handshakes.
	spareAgeMin = 20 * time.Second

	// A minority of five nodes has fewer.
	controllerSearchesMax = 3
)

// noteFailedPart learns from a failed operation of a batch as from a call. It returns the link,
// which is nil with a program's own balancer.
func (r *route) noteFailedPart(err error) *link {
	r.pool.mutex.Lock()
	defer r.pool.mutex.Unlock()
	if r.failedInPart = true; r.link != nil {
		r.pool.noteResult(r.link, r, err)
	}
	return r.link
}

// The callers of the next four hold the mutex.

// noteResult learns from the end of a call or stream.
func (p *pool) noteResult(l *link, r *route, err error) {
	avoidance := avoidanceTime
	if r.hinted && err != nil && errorOf(status.Convert(err)).retryable() {
		// The node may be silent or cut off, and must not get more than its share.
		p.unhintedUntil[r.hint] = time.Now().Add(hintPause)
		// It may also have merely missed the short timeout.
		avoidance = hintPause
	}
	if err == nil {
		delete(p.avoidedUntil, l.node)
	} else if context.Cause(r.ctx) == errLate || status.Code(err) == codes.DeadlineExceeded ||
		Reason(err) == "LEADER_NOT_AVAILABLE" || Reason(err) == "REPLICA_BEHIND" {
		p.avoidedUntil[l.node] = time.Now().Add(avoidance)
	}
}

func (p *pool) isPrompt(l *link) bool {
	until, avoided := p.avoidedUntil[l.node]
	return l.overdueSince.IsZero() && (!avoided || time.Now().After(until))
}

// findBest is like find, and prefers a prompt link.
func (p *pool) findBest(fits func(*link) bool) *link {
	return cmp.Or(p.find(func(l *link) bool { return fits(l) && p.isPrompt(l) }), p.find(fits))
}

// onlySeed returns nil unless the client was given one address, and reaches no other.
func (p *pool) onlySeed() (seed *link) {
	for _, l := range p.links {
		switch {
		case l.spare, l.sibling:
		case l.seed && seed == nil:
			seed = l
		case l.seed || l.checked:
			return nil
		}
	}
	return seed
}

func (p *pool) reportStuck() {
	select {
	case p.stuck <- struct{}{}:
	default:
	}
}

// checkStuck is called while a caller waits. A new connection first gets its time.
func (p *pool) checkStuck() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	old := func(l *link) bool { return time.Since(l.openedAt) >= spareDelay }
	if p.find(p.isPrompt) == nil && slices.ContainsFunc(p.links, old) {
		p.reportStuck()
	}
}

// openSpare is called while a caller waits. It never ends a handshake, which may merely be slow.
func (p *pool) openSpare() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	seed := p.onlySeed()
	if seed == nil || !seed.connected && seed.problem != nil || p.find(p.isPrompt) != nil {
		return
	}
	links := slices.DeleteFunc(slices.Clone(p.links), func(l *link) bool { return !l.seed })
	if slices.ContainsFunc(links, func(l *link) bool { return time.Since(l.openedAt) < spareDelay }) {
		return
	}
	old := func(l *link) bool { return l.spare && l.checked && time.Since(l.openedAt) > spareAgeMin }
	if len(links) <= sparesMax {
		l := newLink(seed.address)
		l.seed, l.spare, p.links = true, true, append(p.links, l)
		p.balancer.connect(l)
	} else if i := slices.IndexFunc(links, old); i >= 0 {
		links[i].disconnect()
		p.balancer.connect(links[i])
	}
}

// nodeNearController returns a node that reaches the controller, or 0. It serves calls that must
// not be repeated or cut short. The node to ask first may be 0.
func (c *Client) nodeNearController(ctx context.Context, first int32) int32 {
	for range controllerSearchesMax {
		r := c.nodes.route(ctx, routeOptions{prefer: first})
		first = 0
		r.require(0, stubAttemptTimeout)
		answer, err := c.admin.DescribeCluster(r.ctx, &pb.DescribeClusterRequest{ClusterId: c.clusterID})
		r.close()
		_, node := r.taken()
		if node == 0 || ctx.Err() != nil || err == nil && answer.NodeId == answer.GetControllerId() {
			return node
		}
		c.nodes.mutex.Lock()
		c.nodes.avoidedUntil[node] = time.Now().Add(avoidanceTime)
		c.nodes.mutex.Unlock()
	}
	return 0
}
