package quorum

// The choice of a node (docs/client-contract.md). A link carries calls once its node has shown that
// it belongs to the client's cluster, and until the node turns out to be silent (silence.go).

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/status"
)

// link is one address, with one connection after the other. The pool's mutex guards it.
type link struct {
	address resolver.Address
	// False if the address was discovered.
	seed bool
	// Whether an earlier link has the same address (detours.go).
	spare bool
	// Whether it is a further address of a seed's name (resolve.go).
	sibling bool
	// The node that the address has last led to, and whether it ever led into the client's cluster.
	node         int32
	everVerified bool
	// The calls and streams on it, also those on an earlier connection that is draining.
	routes map[*route]struct{}
	// The time that a probe gets, and the end of a raised one.
	probeTimeout      time.Duration
	probeTimeoutUntil time.Time

	linkState
}

// linkState belongs to one connection.
type linkState struct {
	subConn                     balancer.SubConn
	openedAt                    time.Time
	connected, healthy, checked bool
	// Why the link cannot be used. Nil while the first attempt to connect and check is running.
	problem error

	// Nil until the node is healthy.
	stopWatch context.CancelFunc
	// Has a value if a probe is wanted.
	probeRequests   chan struct{}
	probing, silent bool
	// Zero unless the running probe has timed out.
	overdueSince time.Time
	answeredAt   time.Time
}

func newLink(address resolver.Address) *link {
	l := &link{address: address, routes: map[*route]struct{}{}}
	l.disconnect()
	return l
}

func (l *link) disconnect() {
	if l.stopWatch != nil {
		l.stopWatch()
	}
	if l.subConn != nil {
		// It may wait for a slow connection, and the caller holds the pool's mutex.
		go l.subConn.Shutdown()
	}
	l.linkState = linkState{probeRequests: make(chan struct{}, 1)}
}

func (l *link) usable() bool { return l.healthy && l.checked && !l.silent }

// differs reports whether the links may lead to different nodes. The other one may be nil.
func (l *link) differs(other *link) bool {
	return other == nil || l != other && (l.node == 0 || l.node != other.node)
}

// pool holds the links of a client, and is the picker of its channel.
type pool struct {
	client *Client
	// Has a value if no node serves the client, so that the resolver should look for more.
	stuck chan struct{}

	mutex sync.Mutex
	// Nil while the channel has no nodeBalancer.
	balancer *nodeBalancer
	links    []*link
	identity clusterIdentity
	turn     int
	// Whether the channel ever had a nodeBalancer. It has none with a program's own service config.
	balanced bool
	// Whether a link was usable, and not all have failed since.
	reachable bool
	// Until then, the other nodes may forward calls to a silent leader.
	electionUntil time.Time
	// Until then, each of these nodes is the last choice (detours.go).
	avoidedUntil map[int32]time.Time
	// Until then, hints of these nodes are ignored (kv_leaders.go).
	unhintedUntil map[int32]time.Time
}

// Chance spreads the streams of many clients over the nodes.
func newPool(c *Client) *pool {
	return &pool{client: c, stuck: make(chan struct{}, 1), turn: rand.N(1 << 16),
		avoidedUntil: map[int32]time.Time{}, unhintedUntil: map[int32]time.Time{}}
}

// publish wakes the calls that wait for a link. The caller holds the mutex.
func (p *pool) publish() {
	state := connectivity.Ready
	if p.find(func(*link) bool { return true }) != nil {
		p.reachable = true
	} else if err := p.outage(); err == balancer.ErrNoSubConnAvailable {
		state = connectivity.Connecting
	} else {
		state = connectivity.TransientFailure
		if p.reachable {
			p.client.logAsync(func() { p.client.warn("quorum: no node can be reached", err) })
		}
		p.reachable = false
		p.reportStuck()
	}
	p.balancer.channel.UpdateState(balancer.State{ConnectivityState: state, Picker: p})
}

// find returns the next usable link that fits, or nil. The caller holds the mutex.
func (p *pool) find(fits func(*link) bool) *link {
	for i := range p.links {
		if l := p.links[(p.turn+i)%len(p.links)]; l.usable() && fits(l) {
			return l
		}
	}
	return nil
}

// Pick takes the node that the call's route prefers, and otherwise the nodes in turn.
func (p *pool) Pick(info balancer.PickInfo) (balancer.PickResult, error) {
	r := routeOf(info.Ctx)
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.turn++
	var l *link
	if r != nil && r.prefer != 0 {
		l = p.find(func(l *link) bool { return l.node == r.prefer })
	} else if r != nil {
		l = p.findHinted(r.hint)
		r.hinted = l != nil
	}
	if r != nil && l == nil {
		// The route has a link already if gRPC itself retries, as the service config tells it to.
		l = cmp.Or(p.findBest(func(l *link) bool { return l.differs(r.avoid) && l.differs(r.link) }),
			p.findBest(func(l *link) bool { return l.differs(r.avoid) }))
	}
	if l == nil {
		l = p.findBest(func(*link) bool { return true })
	}
	if l == nil {
		return balancer.PickResult{}, p.outage()
	}
	if r == nil {
		return balancer.PickResult{SubConn: l.subConn}, nil
	}
	r.link, l.routes[r] = l, struct{}{}
	return balancer.PickResult{SubConn: l.subConn, Done: func(done balancer.DoneInfo) {
		p.mutex.Lock()
		defer p.mutex.Unlock()
		delete(l.routes, r)
		if done.Err != nil || !r.failedInPart {
			p.noteResult(l, r, done.Err)
		}
	}}, nil
}

// outage says why no link is usable. A status ends a call, and any other error lets it wait. The
// caller holds the mutex.
func (p *pool) outage() error {
	var problems []string
	pending, onlyOtherClusters := false, true
	for _, l := range p.links {
		// A cluster that merely has a discovered address must not refuse calls in the name of ours.
		if isDenial(l.problem) && (l.seed || l.sibling || l.everVerified) {
			return l.problem
		}
		if l.problem == nil {
			pending = true
		} else {
			text := strings.ReplaceAll(l.problem.Error(), "\n", ": ")
			problems = append(problems, l.address.Addr+": "+text)
		}
		if l.checked || l.seed && !errors.Is(l.problem, errOtherCluster) {
			onlyOtherClusters = false
		}
	}
	text := strings.Join(problems, "; ")
	switch {
	case onlyOtherClusters && len(problems) > 0:
		// gRPC allows a picker no FailedPrecondition. restoreCode puts it back.
		return (&Error{Code: codes.Unavailable, Reason: otherCluster, Message: text,
			Metadata: map[string]string{"outcome": "refused"}}).GRPCStatus().Err()
	case pending || len(problems) == 0:
		return balancer.ErrNoSubConnAvailable
	}
	return errors.New(text)
}

const otherCluster = "INCONSISTENT_CLUSTER_ID"

func isDenial(err error) bool {
	return isUnauthenticated(err) || status.Code(err) == codes.PermissionDenied
}

// restoreCode gives the pool's refusal the code that a node of the other cluster would give.
func restoreCode(err error) error {
	if status.Code(err) != codes.Unavailable || Reason(err) != otherCluster {
		return err
	}
	refusal := status.Convert(err).Proto()
	refusal.Code = int32(codes.FailedPrecondition)
	return status.ErrorProto(refusal)
}

func restoreCodeOfCall(
	ctx context.Context, method string, request, answer any, connection *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	return restoreCode(invoke(ctx, method, request, answer, connection, options...))
}

func restoreCodeOfStream(
	ctx context.Context, kind *grpc.StreamDesc, connection *grpc.ClientConn, method string,
	start grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	stream, err := start(ctx, kind, connection, method, options...)
	return stream, restoreCode(err)
}

// check takes the result of a DescribeCluster on the link. The caller holds the mutex.
func (p *pool) check(l *link, answer *pb.DescribeClusterResponse, err error) {
	if err != nil {
		if !l.checked {
			l.problem = err
		}
		return
	}
	err = p.identity.admit(answer)
	if errors.Is(err, errOtherCluster) && !errors.Is(l.problem, errOtherCluster) {
		p.client.warnOfOtherCluster(l.address.Addr, err)
	}
	if l.checked = err == nil; l.checked {
		l.node, l.everVerified = answer.NodeId, true
	}
	if l.healthy {
		l.problem = err
	}
}

func (c *Client) warnOfOtherCluster(address string, err error) {
	cause := fmt.Errorf("%s: %w", address, err)
	c.logAsync(func() { c.logger().Warn("quorum: ignoring an address", "error", cause) })
}

// admit returns nil if the answer is one of the client's cluster.
func (p *pool) admit(answer *pb.DescribeClusterResponse) error {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return p.identity.admit(answer)
}

func (p *pool) isBalanced() bool {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return p.balanced
}

// plan returns the node for an attempt, which is 0 if the leader is not connected, and the time
// that the attempt gets.
func (p *pool) plan(leader int32) (node int32, limit time.Duration) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	switch {
	case leader != 0 && p.find(func(l *link) bool { return l.node == leader }) != nil:
		return leader, attemptTimeout
	case time.Now().Before(p.electionUntil):
		return 0, electionAttemptTimeout
	}
	return 0, attemptTimeout
}

var (
	errOtherCluster = errors.New("the node belongs to another cluster")
	errNoMetadata   = errors.New("the node has not loaded the metadata log yet")
)

// clusterIdentity recognizes the nodes of the cluster that has answered first. The cluster id alone
// cannot do that, because many installations keep the default one.
type clusterIdentity struct {
	known bool
	id    string
	// The random number of the cluster's bootstrap. It is 0 if the cluster was founded without one.
	number uint32
	// The node id of each directory id that the cluster has named. Only used without a number.
	directories map[string]int32
}

// admit returns nil if the answer is one of this cluster, and then learns from it.
func (c *clusterIdentity) admit(answer *pb.DescribeClusterResponse) error {
	if !c.known {
		c.known, c.id, c.directories = true, answer.ClusterId, map[string]int32{}
	}
	if err := c.compare(answer); err != nil {
		return err
	}
	if c.number = answer.GetFoundingNumber(); c.number == 0 {
		for _, node := range answer.Nodes {
			if node.DirectoryId != "" {
				c.directories[node.DirectoryId] = node.NodeId
			}
		}
	}
	return nil
}

func (c *clusterIdentity) compare(answer *pb.DescribeClusterResponse) error {
	number := answer.GetFoundingNumber()
	switch {
	case answer.ClusterId != c.id:
		return fmt.Errorf("%w: its cluster id is %q, not %q", errOtherCluster, answer.ClusterId, c.id)
	case c.number != 0 && number == c.number, c.number == 0 && len(c.directories) == 0:
		return nil
	case number == 0 && len(answer.Nodes) == 0:
		return errNoMetadata
	case c.number == 0:
		for _, node := range answer.Nodes {
			if id, named := c.directories[node.DirectoryId]; named && id == node.NodeId {
				return nil
			}
		}
	}
	return fmt.Errorf("%w, which also has the id %q but was bootstrapped separately",
		errOtherCluster, c.id)
}
