package quorum

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
)

const (
	refreshInterval = 10 * time.Second
	messageBytesMax = 16 << 20
)

// Client is a connection to a cluster. All its methods, and those of its producers and tables, may
// be called from any goroutine. Calls go on when a node fails. A call that waits for one answer
// ends after 30 seconds if its context has no deadline.
type Client struct {
	connection *grpc.ClientConn
	log        pb.LogServiceClient
	admin      pb.AdminServiceClient
	lead       pb.LeadServiceClient
	keys       pb.KeyServiceClient
	commits    pb.CommitServiceClient
	nodes      *pool
	// Every request names it, because a proxy may send the calls of one connection to several nodes.
	clusterID string
	// Nil without a token.
	token     *tokenSource
	onRetry   func(error)
	ownLogger *slog.Logger
	// The gatherer of each leader, by node id. That of 0 sends to any node.
	gatherers sync.Map
	newTopics newTopics
	// The set of open producers that have placed a key by its hash.
	hashingProducers sync.Map
	// The set of open buffers that have taken a Send.
	senders sync.Map
	// The set of buffers with failed Sends that are not logged yet.
	unheard sync.Map
	// By topic: see notePlacement.
	hashedOver sync.Map
	// The stampSlots of each topic that a KV has written.
	stampSlots sync.Map
	// The keyLeaders of each topic that a KV has called.
	keyLeaders sync.Map
	keyLanes   keyLanes
	lockLines  lockLines
	// The node that has taken the last change of a topic.
	changedAt atomic.Int32

	// Set when Close begins.
	closing atomic.Bool
	closed  sync.Once
	// Ends when Close has flushed.
	life context.Context
	end  context.CancelCauseFunc
	// Orders the start of a goroutine and Close, and guards warnedAt.
	mutex      sync.Mutex
	goroutines sync.WaitGroup
	warnedAt   time.Time
}

// Connect takes the addresses and options of [Dial], and returns when a node has answered. It fails
// at once if the handshake or the caller's identity is refused. The client then learns the
// addresses of the other nodes, unless [WithDirect] forbids it. The context limits only this call.
//
// A name leads to one of its addresses. If that node cannot serve, the client also connects to the
// name's other addresses, unless it has [WithDirect] or a dialer of its own. With HTTPS_PROXY,
// NO_PROXY must cover those IP addresses too. With one address, a client opens up to three spare
// connections to get past a failed node.
//
// The client stays in the cluster of that first answer, and ignores addresses that lead to another
// one. With grpc.WithDefaultServiceConfig, the balancer of that config chooses the nodes. The
// client then checks only discovered addresses, each once, and neither prefers leaders nor probes.
func Connect(ctx context.Context, nodes string, options ...grpc.DialOption) (*Client, error) {
	list, err := parseNodes(nodes, options)
	if err != nil {
		return nil, err
	}
	return connect(ctx, nodes, list, options)
}

func connect(
	ctx context.Context, nodes string, list nodeList, options []grpc.DialOption,
) (_ *Client, err error) {
	s := settingsOf(options)
	c := &Client{onRetry: s.onRetry, ownLogger: s.logger}
	c.nodes, c.newTopics.until = newPool(c), map[string]time.Time{}
	c.lockLines.byName, c.keyLanes.byWay = map[lockName]*lockLine{}, map[keyWay]*keyLane{}
	c.life, c.end = context.WithCancelCause(context.Background())
	list.discovered, list.pool = &discoveredNodes{changed: make(chan struct{}, 1)}, c.nodes
	if !s.direct {
		list.stuck = c.nodes.stuck
	}
	c.connection, c.token, err = dial(list, append([]grpc.DialOption{
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(messageBytesMax)),
		// With windows of a fixed size, gRPC sends no ping with each answer.
		grpc.WithStaticStreamWindowSize(1 << 20), grpc.WithStaticConnWindowSize(messageBytesMax),
		grpc.WithChainUnaryInterceptor(restoreCodeOfCall),
		grpc.WithChainStreamInterceptor(restoreCodeOfStream),
	}, options...))
	if err != nil {
		c.end(ErrClosed)
		return nil, err
	}
	c.log, c.admin = pb.NewLogServiceClient(c.connection), pb.NewAdminServiceClient(c.connection)
	c.lead = pb.NewLeadServiceClient(c.connection)
	c.keys, c.commits = pb.NewKeyServiceClient(c.connection), pb.NewCommitServiceClient(c.connection)
	cluster, failure := c.describeAtBootstrap(ctx, s)
	if failure != nil {
		_ = c.Close()
		return nil, failure.during("connect to " + nodes)
	}
	c.clusterID = cluster.ClusterId
	if !s.direct {
		use := list.discovered.set
		if !c.nodes.isBalanced() {
			use = (&addressFilter{client: c, options: slices.Clone(options), to: list.discovered,
				named: map[string]context.CancelFunc{}}).set
		}
		c.adopt(use, cluster)
		c.spawn(func() { c.refreshNodes(use) })
	}
	return c, nil
}

func (c *Client) describeAtBootstrap(
	ctx context.Context, s settings,
) (*pb.DescribeClusterResponse, *Error) {
	return retryLoop(ctx, c, func(ctx context.Context) (*pb.DescribeClusterResponse, *Error, bool) {
		r := c.nodes.route(ctx, routeOptions{})
		defer r.close()
		r.expect(0)
		cluster, err := c.admin.DescribeCluster(
			r.ctx, &pb.DescribeClusterRequest{}, grpc.WaitForReady(false))
		if err == nil {
			return cluster, nil, false
		}
		failure := errorOf(r.statusOf(err))
		// gRPC keeps only the text of a connection's error.
		says := func(text string) bool { return strings.Contains(failure.Message, text) }
		if !s.usesTLS() && says("server preface") {
			failure.Message += "; if the node has TLS, use WithTLS or WithTLSDir"
		}
		handshake := says("x509: ") || says("tls: ") || says(errOtherURI.Error())
		return nil, failure, failure.retryable() && !handshake
	})
}

func (c *Client) refreshNodes(use func(addresses []string)) {
	for sleep(c.life, refreshInterval) {
		ctx, cancel := context.WithTimeout(c.life, attemptTimeout)
		request := &pb.DescribeClusterRequest{ClusterId: c.clusterID}
		if cluster, err := c.admin.DescribeCluster(ctx, request); err == nil {
			c.adopt(use, cluster)
		}
		cancel()
	}
}

func (c *Client) adopt(use func(addresses []string), cluster *pb.DescribeClusterResponse) {
	if c.nodes.admit(cluster) == nil {
		use(clientAddresses(cluster))
	}
	if len(cluster.Nodes) < 2 && cluster.ControllerId == nil {
		c.nodes.reportStuck()
	}
}

// clientAddresses prefers the listener "client" to the one without a name, which serves everybody.
func clientAddresses(cluster *pb.DescribeClusterResponse) (addresses []string) {
	for _, node := range cluster.Nodes {
		best := ""
		for _, endpoint := range node.Endpoints {
			if endpoint.Listener == "client" {
				best = endpoint.Address
				break
			}
			if endpoint.Listener == "" && best == "" {
				best = endpoint.Address
			}
		}
		if best != "" {
			addresses = append(addresses, best)
		}
	}
	return addresses
}

// Conn returns the connection, for the stubs of the package quorum/v1. They have all other calls.
func (c *Client) Conn() *grpc.ClientConn { return c.connection }

// Close refuses new Sends, and flushes all open producers and shards. It returns the failure of a
// Send as [Producer.Flush] does, and also logs those that nobody has awaited. An outage delays it
// by one [ProducerOptions.Timeout] in all. To abandon the Sends of a producer, first close that
// with a context that has ended.
//
// Close then ends all calls, tails and tables of the client with [ErrClosed], and waits for their
// goroutines. A second call waits for the first, and returns nil.
func (c *Client) Close() (err error) {
	c.closed.Do(func() {
		err = c.drainSenders()
		c.mutex.Lock()
		c.end(ErrClosed)
		c.mutex.Unlock()
		c.goroutines.Wait()
		// The process may end before their timers fire.
		for b := range c.unheard.Range {
			b.(*buffer).logUnheard()
		}
		err = cmp.Or(err, c.connection.Close())
	})
	return err
}

// drainSenders returns the gravest result of the flushes.
func (c *Client) drainSenders() (failed error) {
	c.closing.Store(true)
	results, count := make(chan error), 0
	for key := range c.senders.Range {
		b := key.(*buffer)
		if b.life.Err() != nil {
			// Its own end has reported its failures, and it is about to leave the set.
			continue
		}
		count++
		go func() {
			if b.options.Timeout == shardAppendTimeout {
				defer time.AfterFunc(defaultTimeout, func() { b.end(ErrClosed) }).Stop()
			}
			results <- b.drain(context.Background())
		}()
	}
	for range count {
		failed = graver(failed, <-results)
	}
	return failed
}

// spawn starts a goroutine that Close waits for. It returns false if the client is closed.
func (c *Client) spawn(run func()) bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.life.Err() != nil {
		return false
	}
	c.goroutines.Go(run)
	return true
}

// bind returns a context that also ends with the client.
func (c *Client) bind(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	if c.life.Err() != nil {
		cancel(ErrClosed)
	}
	stop := context.AfterFunc(c.life, func() { cancel(ErrClosed) })
	return ctx, func() { stop(); cancel(nil) }
}

type partitionName struct {
	topic string
	index uint32
}

func (p partitionName) String() string { return fmt.Sprintf("%s:%d", p.topic, p.index) }

func orZero[T any](pointer *T) (value T) {
	if pointer != nil {
		value = *pointer
	}
	return value
}

func unlessZero[T comparable](value T) *T {
	var zero T
	if value == zero {
		return nil
	}
	return &value
}
