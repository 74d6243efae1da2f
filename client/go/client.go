package quorum

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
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
	// Every request names it, so that a learnt address cannot lead to another cluster.
	clusterID string
	onRetry   func(error)
	gatherer  gatherer
	newTopics newTopics

	// Ends at Close.
	life context.Context
	end  context.CancelCauseFunc
	// Orders the start of a goroutine and Close.
	mutex      sync.Mutex
	goroutines sync.WaitGroup
}

// Connect takes the addresses and options of [Dial], and returns when a node has answered. It fails
// at once if the handshake or the caller's identity is refused. The client then learns the
// addresses of the other nodes, unless [WithDirect] forbids it. The context limits only this call.
func Connect(ctx context.Context, nodes string, options ...grpc.DialOption) (*Client, error) {
	list, err := parseNodes(nodes)
	if err != nil {
		return nil, err
	}
	list.learnt = &learntNodes{changed: make(chan struct{}, 1)}
	connection, err := dial(list, append([]grpc.DialOption{
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(messageBytesMax)),
		// With windows of a fixed size, gRPC sends no ping with each answer.
		grpc.WithStaticStreamWindowSize(1 << 20), grpc.WithStaticConnWindowSize(messageBytesMax),
	}, options...))
	if err != nil {
		return nil, err
	}
	s := settingsOf(options)
	c := &Client{connection: connection, onRetry: s.onRetry, lead: pb.NewLeadServiceClient(connection),
		log: pb.NewLogServiceClient(connection), admin: pb.NewAdminServiceClient(connection)}
	c.gatherer.client, c.gatherer.wake = c, make(chan struct{}, streamsMax)
	c.newTopics.until = map[string]time.Time{}
	c.life, c.end = context.WithCancelCause(context.Background())
	cluster, failure := c.greet(ctx, s)
	if failure != nil {
		_ = c.Close()
		return nil, failure.during("connect to " + nodes)
	}
	c.clusterID = cluster.ClusterId
	if !s.direct {
		list.learnt.set(clientAddresses(cluster))
		c.spawn(func() { c.learn(list.learnt) })
	}
	return c, nil
}

func (c *Client) greet(ctx context.Context, s settings) (*pb.DescribeClusterResponse, *Error) {
	return repeat(ctx, c, func(ctx context.Context) (*pb.DescribeClusterResponse, *Error, bool) {
		cluster, err := c.admin.DescribeCluster(
			ctx, &pb.DescribeClusterRequest{}, grpc.WaitForReady(false))
		if err == nil {
			return cluster, nil, false
		}
		failure := errorOf(status.Convert(err))
		// gRPC keeps only the text of a connection's error.
		says := func(text string) bool { return strings.Contains(failure.Message, text) }
		if !s.usesTLS() && says("server preface") {
			failure.Message += "; if the node has TLS, use WithTLS or WithTLSDir"
		}
		handshake := says("x509: ") || says("tls: ") || says(errOtherURI.Error())
		return nil, failure, failure.passing() && !handshake
	})
}

func (c *Client) learn(learnt *learntNodes) {
	for sleep(c.life, learnInterval) {
		ctx, cancel := context.WithTimeout(c.life, attemptTimeout)
		request := &pb.DescribeClusterRequest{ClusterId: c.clusterID}
		if cluster, err := c.admin.DescribeCluster(ctx, request); err == nil {
			learnt.set(clientAddresses(cluster))
		}
		cancel()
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
	c.tell(last)
	return sleep(ctx, pauseAfter(failures, last))
}

func pauseAfter(failures int, last *Error) time.Duration {
	step := min(pauseFirst<<min(failures, 10), pauseMax)
	return max(step/2+rand.N(step/2), last.retryDelay)
}

// tell gives a failed attempt to the hook of [WithRetryHook].
func (c *Client) tell(failure *Error) {
	if c.onRetry != nil {
		c.onRetry(failure)
	}
}

// repeat makes attempts until one succeeds, fails for good, or the time is over.
func repeat[Answer any](
	ctx context.Context, c *Client, try func(context.Context) (_ Answer, _ *Error, again bool),
) (Answer, *Error) {
	ctx, release := c.bind(ctx)
	defer release()
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, defaultTimeout)
		defer cancel()
	}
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
	return repeat(ctx, c, func(ctx context.Context) (*Answer, *Error, bool) {
		ctx, cancel := context.WithTimeout(ctx, attemptTimeout+answerGrace)
		defer cancel()
		answer, err := call(ctx, request)
		if err == nil {
			return answer, nil, false
		}
		failure := errorOf(status.Convert(err))
		return nil, failure, c.passing(failure)
	})
}

// TopicOptions are the options of [Client.CreateTopic].
type TopicOptions struct {
	// Partitions is 1 by default.
	Partitions uint32
	// Replicas is 3 by default, or the number of nodes if there are fewer.
	Replicas uint32
	// Config has settings such as "cleanup.policy": "compact"; docs/api.md lists them.
	Config map[string]string
}

// CreateTopic creates a topic. It fails with [ErrTopicExists] if the name is taken. In both cases
// the client can use the topic at once, although some nodes may not know it yet. The options may be
// nil.
func (c *Client) CreateTopic(ctx context.Context, name string, options *TopicOptions) error {
	o := orZero(options)
	request := &pb.CreateTopicRequest{Name: name, ClusterId: c.clusterID, Config: o.Config,
		Partitions: unlessZero(o.Partitions), Replicas: unlessZero(o.Replicas)}
	_, failure := repeat(ctx, c, func(ctx context.Context) (any, *Error, bool) {
		var node peer.Peer
		_, err := c.admin.CreateTopic(ctx, request, grpc.Peer(&node))
		if err == nil {
			return nil, nil, false
		}
		failure := errorOf(status.Convert(err))
		switch failure.Reason {
		case "", "REQUEST_TIMED_OUT", "INTERNAL":
			if node.Addr != nil {
				return nil, failure.with(ErrUnknown), false
			}
		}
		return nil, failure.with(ErrRefused), Passing(failure)
	})
	if failure == nil || failure.Is(ErrTopicExists) {
		c.newTopics.add(name)
	}
	if failure != nil {
		return failure.during("create topic " + name)
	}
	return nil
}

// endOf returns a position behind every append that was acknowledged before the call. Its epoch is
// that of the leader. The id of the topic may be 0.
func (c *Client) endOf(ctx context.Context, at partitionName, topicID uint64) (Position, *Error) {
	request := &pb.ListOffsetsRequest{ClusterId: c.clusterID, Linearizable: true,
		Topics: []*pb.ListOffsetsRequest_Topic{{
			Topic: at.topic, Partitions: []uint32{at.index}, TopicId: unlessZero(topicID)}}}
	list := func(ctx context.Context, request *pb.ListOffsetsRequest, _ ...grpc.CallOption) (
		*Position, error,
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
				end := &Position{topic.GetTopicId(), p.GetLatestOffset(), p.GetLeaderEpoch()}
				return end, status.ErrorProto(p.Error)
			}
		}
		return nil, status.Error(codes.Unknown, "the node's answer lacks the partition")
	}
	end, failure := ask(ctx, c, list, request)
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
