package quorum

// The load balancer of a Client. gRPC's round_robin sends calls over every connection that is open,
// but a connection may lead to another cluster, or to a node that has frozen. This balancer keeps
// one connection to each address, and leaves the choice among them to the client's pool (pool.go).
// The stubs of Client.Conn use it too.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/resolver"
)

// gRPC has one registry for the process. The pool reaches the balancer through the resolver.
const balancerName = "quorum_nodes"

func init() { balancer.Register(balancerBuilder{}) }

// The timeouts of ServiceConfig would cut a transfer short.
func balancedConfig() string {
	timeout := fmt.Sprintf(`"%.0fs"`, transferTimeout.Seconds())
	return strings.NewReplacer("round_robin", balancerName, `"35s"`, timeout).Replace(ServiceConfig)
}

// The keys of the resolver's attributes.
type (
	poolKey       struct{}
	discoveredKey struct{}
	siblingKey    struct{}
)

type balancerBuilder struct{}

func (balancerBuilder) Name() string { return balancerName }

func (balancerBuilder) Build(to balancer.ClientConn, _ balancer.BuildOptions) balancer.Balancer {
	return &nodeBalancer{channel: to}
}

// gRPC calls the methods and listeners of a nodeBalancer one at a time.
type nodeBalancer struct {
	channel balancer.ClientConn
	// Nil until the first addresses arrive. It is written once, because the probes read it too.
	pool *pool
}

func (b *nodeBalancer) UpdateClientConnState(state balancer.ClientConnState) error {
	p, _ := state.ResolverState.Attributes.Value(poolKey{}).(*pool)
	if p == nil {
		return balancer.ErrBadResolverState
	}
	if b.pool == nil {
		b.pool = p
	}
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.balancer, p.balanced = b, true
	old := p.links
	p.links = nil
	for _, address := range state.ResolverState.Addresses {
		same := func(l *link) bool {
			return l.address.Addr == address.Addr && l.address.ServerName == address.ServerName
		}
		if i := slices.IndexFunc(old, same); i >= 0 {
			p.links, old = append(p.links, old[i]), slices.Delete(old, i, i+1)
		} else if !slices.ContainsFunc(p.links, same) {
			l := newLink(address)
			p.links = append(p.links, l)
			b.connect(l)
		}
		//lint:ignore SA1019 The resolver sends no endpoints, so only the address can carry this.
		l, marks := p.links[slices.IndexFunc(p.links, same)], address.BalancerAttributes
		l.seed, l.sibling = marks == nil, marks.Value(siblingKey{}) != nil
	}
	for _, l := range old {
		same := func(other *link) bool { return other.address.Addr == l.address.Addr }
		if l.spare && slices.ContainsFunc(p.links, same) {
			p.links = append(p.links, l)
		} else {
			l.disconnect()
		}
	}
	p.publish()
	return nil
}

// connect gives each connection a SubConn of its own. So a call that has picked a checked
// connection can never travel on its unchecked successor. The caller holds the pool's mutex.
func (b *nodeBalancer) connect(l *link) {
	l.openedAt = time.Now()
	var own balancer.SubConn
	listener := func(state balancer.SubConnState) {
		b.change(l, own, func() { b.onState(l, state) })
	}
	//lint:ignore SA1019 gRPC deprecates several addresses for one SubConn, and this has one.
	own, l.problem = b.channel.NewSubConn(
		[]resolver.Address{l.address}, balancer.NewSubConnOptions{StateListener: listener})
	if l.subConn = own; own != nil {
		own.Connect()
	}
}

// change ignores the events of a SubConn that the link no longer has.
func (b *nodeBalancer) change(l *link, from balancer.SubConn, apply func()) {
	b.pool.mutex.Lock()
	defer b.pool.mutex.Unlock()
	if l.subConn == from {
		apply()
		b.pool.publish()
	}
}

func (b *nodeBalancer) onState(l *link, state balancer.SubConnState) {
	own := l.subConn
	switch state.ConnectivityState {
	case connectivity.Ready:
		l.connected, l.problem = true, nil
		own.RegisterHealthListener(func(health balancer.SubConnState) {
			b.change(l, own, func() { b.onHealth(l, health) })
		})
	case connectivity.TransientFailure:
		l.problem = state.ConnectionError
	case connectivity.Idle:
		if l.connected {
			l.disconnect()
			b.connect(l)
		} else {
			own.Connect()
		}
	}
}

// onHealth starts the check only at a healthy node, because the first answer decides the cluster.
func (b *nodeBalancer) onHealth(l *link, health balancer.SubConnState) {
	l.healthy = health.ConnectivityState == connectivity.Ready
	if health.ConnectivityState == connectivity.TransientFailure {
		l.problem = errors.Join(errors.New("the node is not ready"), health.ConnectionError)
	}
	if l.healthy && l.stopWatch == nil {
		l.problem = nil
		stub, _ := l.subConn.GetOrBuildProducer(stubBuilder{})
		var ctx context.Context
		ctx, l.stopWatch = context.WithCancel(b.pool.client.life)
		b.pool.client.spawn(func() { b.pool.watch(ctx, l, stub.(pb.AdminServiceClient)) })
	}
}

// stubBuilder makes a stub whose calls use one SubConn, past the picker.
type stubBuilder struct{}

func (stubBuilder) Build(connection any) (balancer.Producer, func()) {
	return pb.NewAdminServiceClient(connection.(grpc.ClientConnInterface)), func() {}
}

// Close is also called when gRPC lets an unused channel go idle. A new balancer follows then.
func (b *nodeBalancer) Close() {
	if p := b.pool; p != nil {
		p.mutex.Lock()
		defer p.mutex.Unlock()
		for _, l := range p.links {
			l.disconnect()
		}
		p.links, p.balancer = nil, nil
	}
}

// The resolver reports no errors, each SubConn has a listener, and all links reconnect at once.

func (*nodeBalancer) ResolverError(error)                                        {}
func (*nodeBalancer) UpdateSubConnState(balancer.SubConn, balancer.SubConnState) {}
func (*nodeBalancer) ExitIdle()                                                  {}
