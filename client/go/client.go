package quorum

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
)

const (
	// The time of a call whose context has no deadline, and the default time of an append.
	defaultTimeout = 30 * time.Second
	// A node gets so long for one attempt, and then the next one is asked.
	attemptTimeout = 5 * time.Second
	// The client waits so much longer, because the node's own answer may prove a refusal.
	answerGrace = time.Second

	pauseFirst      = 10 * time.Millisecond
	pauseMax        = time.Second
	learnInterval   = 10 * time.Second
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
	// The node that has taken the last change of a topic.
	changedAt atomic.Int32

	// Ends at Close.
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
// The client stays in the cluster of that first answer, and ignores addresses that lead to another
// one. With grpc.WithDefaultServiceConfig, the balancer of that config chooses the nodes. The
// client then checks only learnt addresses, each once, and neither prefers leaders nor probes.
func Connect(ctx context.Context, nodes string, options ...grpc.DialOption) (*Client, error) {
	list, err := parseNodes(nodes)
	if err != nil {
		return nil, err
	}
	s := settingsOf(options)
	c := &Client{onRetry: s.onRetry, ownLogger: s.logger}
	c.nodes, c.newTopics.until = newPool(c), map[string]time.Time{}
	c.life, c.end = context.WithCancelCause(context.Background())
	list.learnt, list.pool = &learntNodes{changed: make(chan struct{}, 1)}, c.nodes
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
	cluster, failure := c.greet(ctx, s)
	if failure != nil {
		_ = c.Close()
		return nil, failure.during("connect to " + nodes)
	}
	c.clusterID = cluster.ClusterId
	if !s.direct {
		use := list.learnt.set
		if !c.nodes.isBalanced() {
			use = (&addressFilter{client: c, options: slices.Clone(options), to: list.learnt,
				named: map[string]context.CancelFunc{}}).set
		}
		c.adopt(use, cluster)
		c.spawn(func() { c.learn(use) })
	}
	return c, nil
}

func (c *Client) greet(ctx context.Context, s settings) (*pb.DescribeClusterResponse, *Error) {
	return repeat(ctx, c, func(ctx context.Context) (*pb.DescribeClusterResponse, *Error, bool) {
		r := c.nodes.route(ctx, wish{})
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
		return nil, failure, failure.passing() && !handshake
	})
}

func (c *Client) learn(use func(addresses []string)) {
	for sleep(c.life, learnInterval) {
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

// Close ends all producers, tails and tables of the client with [ErrClosed], and waits for their
// goroutines. Appends that were not sent are refused, and those on their way become unknown. So
// close or flush the producers first.
func (c *Client) Close() error {
	c.mutex.Lock()
	first := c.life.Err() == nil
	c.end(ErrClosed)
	c.mutex.Unlock()
	c.goroutines.Wait()
	if !first {
		return nil
	}
	return c.connection.Close()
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

// sleep returns false if the context has ended.
func sleep(ctx context.Context, pause time.Duration) bool {
	select {
	case <-time.After(pause):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// pause waits before the next attempt, and longer with each failure in a row. It returns false if
// the context has ended.
func (c *Client) pause(ctx context.Context, failures int, last *Error) bool {
	if ctx.Err() != nil {
		return false
	}
	c.tell(last, failures)
	return sleep(ctx, pauseAfter(failures, last))
}

func pauseAfter(failures int, last *Error) time.Duration {
	step := min(pauseFirst<<min(failures, 10), pauseMax)
	return max(step/2+rand.N(step/2), last.retryDelay)
}

// limit binds a context to the client, and gives it the default timeout if it has no deadline.
func (c *Client) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, release := c.bind(ctx)
	if _, limited := ctx.Deadline(); limited {
		return ctx, release
	}
	ctx, cancel := context.WithTimeout(ctx, defaultTimeout)
	return ctx, func() { cancel(); release() }
}

// repeat makes attempts until one succeeds, fails for good, or the time is over.
func repeat[Answer any](
	ctx context.Context, c *Client, try func(context.Context) (_ Answer, _ *Error, again bool),
) (Answer, *Error) {
	ctx, release := c.limit(ctx)
	defer release()
	var last *Error
	for failures := 0; ; failures++ {
		answer, failure, again := try(ctx)
		if failure == nil {
			return answer, nil
		}
		// An attempt that the context has cut short says less than the one before it.
		if last == nil || ctx.Err() == nil || failure.outcome != last.outcome {
			last = failure
		}
		if !again && ctx.Err() == nil {
			return answer, failure
		}
		if !c.pause(ctx, failures, failure) {
			return answer, interrupted(ctx, last)
		}
	}
}

// ask repeats a call that may arrive twice.
func ask[Request, Answer any](
	ctx context.Context, c *Client,
	call func(context.Context, *Request, ...grpc.CallOption) (*Answer, error), request *Request,
) (*Answer, *Error) {
	return askAt(ctx, c, 0, call, request)
}

// askAt makes the first attempt at a node, if that one is connected.
func askAt[Request, Answer any](
	ctx context.Context, c *Client, node int32,
	call func(context.Context, *Request, ...grpc.CallOption) (*Answer, error), request *Request,
) (*Answer, *Error) {
	return repeat(ctx, c, func(ctx context.Context) (*Answer, *Error, bool) {
		prefer, limit := c.nodes.plan(node)
		if node = 0; limit == attemptTimeout {
			// The request has this timeout too, and the node's own answer names the cause.
			limit += answerGrace
		}
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		r := c.nodes.route(ctx, wish{prefer: prefer})
		defer r.close()
		r.expect(0)
		answer, err := call(r.ctx, request)
		if err == nil {
			return answer, nil, false
		}
		failure := errorOf(r.statusOf(err))
		return nil, failure, c.passing(failure)
	})
}

// logEnd is a position behind every append that was acknowledged before it was asked for. Its epoch
// is that of the leader.
type logEnd struct {
	Position
	leader int32
	// The first offset of the log, where its snapshot ends.
	start int64
}

// endOf asks the leader, if it is known. The ids of the topic and of the leader may be 0.
func (c *Client) endOf(
	ctx context.Context, at partitionName, topicID uint64, leader int32,
) (logEnd, *Error) {
	request := &pb.ListOffsetsRequest{ClusterId: c.clusterID, Linearizable: true,
		Topics: []*pb.ListOffsetsRequest_Topic{{
			Topic: at.topic, Partitions: []uint32{at.index}, TopicId: unlessZero(topicID)}}}
	list := func(ctx context.Context, request *pb.ListOffsetsRequest, _ ...grpc.CallOption) (
		*logEnd, error,
	) {
		answer, err := c.log.ListOffsets(ctx, request)
		if err != nil {
			return nil, err
		}
		for _, topic := range answer.Topics {
			if topic.Error != nil {
				return nil, status.ErrorProto(topic.Error)
			}
			for _, p := range topic.Partitions {
				end := Position{topic.GetTopicId(), p.GetLatestOffset(), p.GetLeaderEpoch()}
				return &logEnd{end, p.GetLeaderId(), p.GetEarliestOffset()}, status.ErrorProto(p.Error)
			}
		}
		return nil, status.Error(codes.Unknown, "malformed response: the partition is missing")
	}
	end, failure := askAt(ctx, c, leader, list, request)
	return orZero(end), failure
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

func attemptTime() *durationpb.Duration { return durationpb.New(attemptTimeout) }

const (
	// An election takes a few quick attempts, and deserves no warning.
	failuresBeforeWarning = 5
	warningInterval       = 10 * time.Second
)

func (c *Client) logger() *slog.Logger { return cmp.Or(c.ownLogger, slog.Default()) }

// tell reports an attempt that will be repeated, after so many earlier failures in a row.
func (c *Client) tell(failure *Error, failures int) {
	if failure.Reason == otherCluster {
		c.nodes.suspect(func(*link) bool { return true })
	}
	if c.onRetry != nil {
		c.onRetry(failure)
	}
	c.logger().Debug("quorum: retrying", "error", failure, "failures", failures+1)
	if failures+1 >= failuresBeforeWarning {
		c.warn("quorum: still retrying", failure)
	}
}

// warn drops the warnings that follow one closely, because an outage fails all calls of a client.
func (c *Client) warn(message string, err error) {
	c.mutex.Lock()
	due := time.Since(c.warnedAt) >= warningInterval
	if due {
		c.warnedAt = time.Now()
	}
	c.mutex.Unlock()
	if due {
		c.logger().Warn(message, "error", err)
	}
}

// note logs for a caller that holds a mutex, because a handler may block or use the client.
func (c *Client) note(log func()) { c.spawn(log) }
