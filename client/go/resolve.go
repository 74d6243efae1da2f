package quorum

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/attributes"
	"google.golang.org/grpc/resolver"
)

const (
	// The pause between two look-ups. gRPC's own resolver has 30 seconds, for the whole process.
	lookUpPause = time.Second
	// The look-ups after a failed connection. One is not enough, because the new address may not
	// be published yet, and an attempt at the old one may hang for 20 seconds.
	lookUpsAfterFailure = 30
	lookUpTimeout       = 5 * time.Second
)

// nodeList builds the resolver of a connection. All its entries are HOST:PORT.
type nodeList struct {
	// Each of these is one node.
	single []string
	// Each of these is a name for any number of nodes.
	names  []string
	lookUp func(ctx context.Context, host string) ([]string, error)
	// Whether each address carries the name that its node's certificate must have. Credentials of
	// the caller have their own name, which that would replace.
	nameHosts bool
	// Gets a value while no node serves the client. From then on, the other addresses of each single
	// name are added. The name itself stays, because NO_PROXY may match only that. May be nil.
	stuck <-chan struct{}
	// Both are nil for a connection of Dial.
	discovered *discoveredNodes
	pool       *pool
}

// discoveredNodes holds the addresses that the cluster names for its nodes.
type discoveredNodes struct {
	changed   chan struct{}
	mutex     sync.Mutex
	addresses []string
}

func (l *discoveredNodes) set(addresses []string) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	// A node that has not read the catalog yet names nobody.
	if len(addresses) == 0 || slices.Equal(addresses, l.addresses) {
		return
	}
	l.addresses = addresses
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

func (l *discoveredNodes) get() []string {
	if l == nil {
		return nil
	}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return l.addresses
}

func (nodeList) Scheme() string { return "quorum" }

func (list nodeList) Build(
	_ resolver.Target, connection resolver.ClientConn, options resolver.BuildOptions,
) (resolver.Resolver, error) {
	// Without TLS the name is only the authority, by which a proxy may route.
	if options.DialCreds != nil && options.DialCreds.Info().SecurityProtocol == "insecure" {
		list.nameHosts = true
	}
	// Only the caller's dialer knows what its names mean.
	if options.Dialer != nil {
		list.stuck = nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	watch := nodeWatch{failed: make(chan struct{}, 1), cancel: cancel}
	go list.follow(ctx, watch.failed, connection)
	return watch, nil
}

func (list nodeList) follow(ctx context.Context, failed <-chan struct{}, to resolver.ClientConn) {
	known := map[string][]string{}
	var discovered <-chan struct{}
	if list.discovered != nil {
		discovered = list.discovered.changed
	}
	// Nil once the siblings are wanted, so that further reports wait for the pause.
	firstStuck := list.stuck
	for left := 0; ctx.Err() == nil; left-- {
		state := list.resolve(ctx, known)
		if firstStuck != list.stuck {
			list.addSiblings(ctx, &state, known)
		}
		if list.pool != nil {
			state.Attributes = attributes.New(poolKey{}, list.pool)
		}
		// gRPC asks again if it cannot use the addresses.
		_ = to.UpdateState(state)
		select {
		case <-time.After(lookUpPause):
		case <-discovered:
			continue
		case <-firstStuck:
			firstStuck = nil
			continue
		case <-ctx.Done():
		}
		if left > 0 && len(failed) == 0 {
			continue
		}
		select {
		case <-failed:
			left = lookUpsAfterFailure
		case <-discovered:
		case <-list.stuck:
			firstStuck = nil
		case <-ctx.Done():
		}
	}
}

// resolve keeps the last addresses of a name whose look-up fails. A name that never had any goes to
// gRPC as it is, so that the errors of calls tell why it cannot be found.
func (list nodeList) resolve(ctx context.Context, known map[string][]string) resolver.State {
	ctx, cancel := context.WithTimeout(ctx, lookUpTimeout)
	defer cancel()
	var state resolver.State
	add := func(node, given string) {
		state.Addresses = append(state.Addresses, list.address(node, given, nil))
	}
	for _, node := range list.single {
		add(node, node)
	}
	for _, name := range list.names {
		host, port, _ := net.SplitHostPort(name)
		if found, err := list.lookUp(ctx, host); err == nil && len(found) > 0 {
			known[name] = found
		} else if known[name] == nil {
			known[name] = []string{host}
		}
		for _, address := range known[name] {
			add(net.JoinHostPort(address, port), name)
		}
	}
	for _, node := range list.discovered.get() {
		same := func(address resolver.Address) bool { return address.Addr == node }
		if !slices.ContainsFunc(state.Addresses, same) {
			state.Addresses = append(state.Addresses, list.address(node, node, discoveredKey{}))
		}
	}
	return state
}

// addSiblings keeps a discovered address beside an equal sibling, because the node's certificate
// may have only one of their names.
func (list nodeList) addSiblings(
	ctx context.Context, state *resolver.State, known map[string][]string,
) {
	ctx, cancel := context.WithTimeout(ctx, lookUpTimeout)
	defer cancel()
	for _, name := range list.single {
		host, port, _ := net.SplitHostPort(name)
		if found, err := list.lookUp(ctx, host); err == nil {
			known[name] = found
		}
		for _, ip := range known[name] {
			sibling := list.address(net.JoinHostPort(ip, port), name, siblingKey{})
			same := func(other resolver.Address) bool {
				return other.Addr == sibling.Addr && other.ServerName == sibling.ServerName
			}
			if len(known[name]) > 1 && !slices.ContainsFunc(state.Addresses, same) {
				state.Addresses = append(state.Addresses, sibling)
			}
		}
	}
}

// address takes the key that tells the balancer of its origin, or nil for a seed.
func (list nodeList) address(node, given string, origin any) resolver.Address {
	address := resolver.Address{Addr: node}
	if list.nameHosts {
		address.ServerName = given
	}
	if origin != nil {
		//lint:ignore SA1019 Attributes would be part of the identity of the address.
		address.BalancerAttributes = attributes.New(origin, true)
	}
	return address
}

type nodeWatch struct {
	failed chan struct{}
	cancel context.CancelFunc
}

// ResolveNow is called by gRPC when a connection has failed.
func (watch nodeWatch) ResolveNow(resolver.ResolveNowOptions) {
	select {
	case watch.failed <- struct{}{}:
	default:
	}
}

func (watch nodeWatch) Close() { watch.cancel() }
