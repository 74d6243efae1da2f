package quorum

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

// TopicOptions are the options of [Client.CreateTopic].
type TopicOptions struct {
	// Partitions is 1 by default.
	Partitions uint32
	// Replicas is 3 by default, or the number of nodes in a smaller cluster.
	Replicas uint32
	// Config has settings such as "cleanup.policy": "compact"; docs/api.md lists them.
	Config map[string]string
}

// Topic describes a topic as one node knows it, which may be a moment old.
type Topic struct {
	Name string
	// ID changes when the topic is restored or created again.
	ID         uint64
	Partitions uint32
	// Replicas is the replication factor.
	Replicas uint32
	// Config has all settings, with their defaults.
	Config map[string]string
	// Placement has an entry for each partition, by index. [Client.ListTopics] leaves it out.
	Placement []Placement
}

// Placement names the nodes of one partition.
type Placement struct {
	// Leader is 0 if no leader is known.
	Leader int32
	// Replicas begin with the preferred leader.
	Replicas []int32
}

func topicOf(message *pb.TopicDescription) Topic {
	t := Topic{Name: message.GetName(), ID: message.GetTopicId(), Config: message.GetConfig(),
		Partitions: message.GetPartitionCount(), Replicas: message.GetReplicaCount()}
	for _, partition := range message.GetPartitions() {
		placement := Placement{Leader: partition.GetLeaderId()}
		for _, replica := range partition.Replicas {
			placement.Replicas = append(placement.Replicas, replica.GetNodeId())
		}
		t.Placement = append(t.Placement, placement)
	}
	return t
}

// CreateTopic creates a topic. It fails with [ErrTopicExists] if the name is taken. In both cases
// the client can use the topic at once, although some nodes may not know it yet. The options may be
// nil.
func (c *Client) CreateTopic(ctx context.Context, name string, options *TopicOptions) error {
	o := orZero(options)
	if failure := checkConfig("TopicOptions.Config", o.Config); failure != nil {
		return failure.with(ErrRefused).during("create topic " + name)
	}
	_, failure := change(ctx, c, c.admin.CreateTopic, &pb.CreateTopicRequest{
		Name: name, ClusterId: c.clusterID, Config: o.Config,
		Partitions: unlessZero(o.Partitions), Replicas: unlessZero(o.Replicas)})
	if failure == nil || failure.Is(ErrTopicExists) {
		c.newTopics.add(name)
	}
	if failure != nil {
		return failure.during("create topic " + name)
	}
	return nil
}

// AlterTopic sets the settings of config, and returns those of reset to their defaults. All others
// stay. A failure is [ErrRefused] or [ErrUnknown].
func (c *Client) AlterTopic(
	ctx context.Context, name string, config map[string]string, reset ...string,
) (Topic, error) {
	return c.alter(ctx, &pb.AlterTopicRequest{Name: name, Config: config, RemoveConfig: reset})
}

// GrowthOption is an option of [Client.IncreasePartitions].
type GrowthOption int

// Force adds partitions to a compacted topic too. That is safe only if your programs choose the
// partitions themselves, as a consumer group does in its own topic.
const Force GrowthOption = 1

// IncreasePartitions adds empty partitions until the topic has count. No record moves, so hashed
// keys change their partition and lose their order. A get would miss them, so a topic with
// cleanup.policy=compact or snapshot is refused without [Force]. [Client.Lead] gets the new
// partitions, but an existing [Producer] keeps the old count. A failure is [ErrRefused] or
// [ErrUnknown], and the call is safe to repeat.
func (c *Client) IncreasePartitions(
	ctx context.Context, name string, count uint32, options ...GrowthOption,
) (Topic, error) {
	request := &pb.AlterTopicRequest{Name: name, Partitions: &count}
	if !slices.Contains(options, Force) {
		topic, failure := c.describeChanged(ctx, name)
		if failure = cmp.Or(failure, checkGrowth(topic, count)); failure != nil {
			return Topic{}, failure.with(ErrRefused).during("alter topic " + name)
		}
		// The check says nothing about another topic that takes this name.
		request.TopicId = &topic.ID
	}
	return c.alter(ctx, request)
}

// checkGrowth leaves a topic with a partitioner to the cluster, which refuses it even with Force.
func checkGrowth(topic Topic, count uint32) *Error {
	policy := topic.Config["cleanup.policy"]
	if count <= topic.Partitions || hasPartitioner(topic.Config) ||
		policy != "compact" && policy != "snapshot" {
		return nil
	}
	return invalid("the topic has cleanup.policy=" + policy + ", so added partitions would hide " +
		"its keys; repartition a backup with quorumctl rewrite, or pass quorum.Force if your " +
		"programs choose partitions themselves, as consumer groups do")
}

func hasPartitioner(config map[string]string) bool {
	return cmp.Or(config["key.partitioner"], "none") != "none"
}

// IncreaseReplicas raises the replication factor to count. The new replicas catch up after the
// call. A failure is [ErrRefused] or [ErrUnknown], and the call is safe to repeat.
func (c *Client) IncreaseReplicas(ctx context.Context, name string, count uint32) (Topic, error) {
	return c.alter(ctx, &pb.AlterTopicRequest{Name: name, Replicas: &count})
}

func (c *Client) alter(ctx context.Context, request *pb.AlterTopicRequest) (Topic, error) {
	if failure := checkConfig("config", request.Config); failure != nil {
		return Topic{}, failure.with(ErrRefused).during("alter topic " + request.Name)
	}
	request.ClusterId = c.clusterID
	answer, failure := change(ctx, c, c.admin.AlterTopic, request)
	if failure != nil {
		return Topic{}, failure.during("alter topic " + request.Name)
	}
	return topicOf(answer.Topic), nil
}

// DeleteTopic deletes a topic with all its records. It fails with [ErrNotFound] if there is none. A
// failure is [ErrRefused] or [ErrUnknown].
func (c *Client) DeleteTopic(ctx context.Context, name string) error {
	_, failure := change(ctx, c, c.admin.DeleteTopic,
		&pb.DeleteTopicRequest{Name: name, ClusterId: c.clusterID})
	if failure != nil {
		return failure.during("delete topic " + name)
	}
	c.newTopics.remove(name)
	return nil
}

// DescribeTopic returns a topic with its settings and the nodes of its partitions. It asks the node
// that has taken the client's last change of a topic, if it can, so that it shows that change.
func (c *Client) DescribeTopic(ctx context.Context, name string) (Topic, error) {
	topic, failure := c.describeChanged(ctx, name)
	if failure != nil {
		return Topic{}, failure.during("describe topic " + name)
	}
	return topic, nil
}

func (c *Client) describeChanged(ctx context.Context, name string) (Topic, *Error) {
	answer, failure := invokeAt(ctx, c, c.changedAt.Load(), c.admin.DescribeTopic,
		&pb.DescribeTopicRequest{Name: name, ClusterId: c.clusterID})
	return topicOf(answer.GetTopic()), failure
}

// ListTopics returns the topics by name, without those of the system. It asks the same node as
// [Client.DescribeTopic].
func (c *Client) ListTopics(ctx context.Context) ([]Topic, error) {
	var topics []Topic
	for token := ""; ; {
		page, failure := invokeAt(ctx, c, c.changedAt.Load(), c.admin.ListTopics,
			&pb.ListTopicsRequest{PageSize: 1000, PageToken: token, ClusterId: c.clusterID})
		if failure != nil {
			return nil, failure.during("list topics")
		}
		for _, topic := range page.Topics {
			topics = append(topics, topicOf(topic))
		}
		if token = page.NextPageToken; token == "" {
			return topics, nil
		}
	}
}

// change repeats a call that must not arrive twice, while it has certainly changed nothing.
func change[Request, Answer any](
	ctx context.Context, c *Client,
	call func(context.Context, *Request, ...grpc.CallOption) (*Answer, error), request *Request,
) (*Answer, *Error) {
	return retryLoop(ctx, c, func(ctx context.Context) (*Answer, *Error, bool) {
		// The call stays at a silent node, because only that node can tell its outcome.
		r := c.nodes.route(ctx, routeOptions{prefer: c.nodeNearController(ctx, 0), onSilent: func() {}})
		defer r.close()
		r.expect(0)
		var node peer.Peer
		answer, err := call(r.ctx, request, grpc.Peer(&node))
		if err == nil {
			_, id := r.taken()
			c.changedAt.Store(id)
			return answer, nil, false
		}
		failure := errorOf(status.Convert(err))
		switch failure.Reason {
		case "", "COMMIT_UNKNOWN", "REQUEST_TIMED_OUT", "INTERNAL":
			if node.Addr != nil {
				return nil, failure.with(ErrUnknown), false
			}
		}
		again := failure.retryable() || failure.Reason == "PARTITION_CREATING"
		return nil, failure.with(ErrRefused), again
	})
}

// The other nodes learn of a topic a moment after its creation, and calls go to all nodes in turn.
// So for this time, the client does not believe a node that denies the topic.
const newTopicTime = 10 * time.Second

// newTopics holds the topics that CreateTopic has made or found, each with the end of that time.
type newTopics struct {
	mutex sync.Mutex
	until map[string]time.Time
}

func (n *newTopics) add(topic string) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	now := time.Now()
	maps.DeleteFunc(n.until, func(_ string, until time.Time) bool { return !now.Before(until) })
	n.until[topic] = now.Add(newTopicTime)
}

func (n *newTopics) remove(topic string) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	delete(n.until, topic)
}

func (n *newTopics) has(topic string) bool {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	return time.Now().Before(n.until[topic])
}

// retryable reports whether a call about a topic should be repeated, if it may arrive twice.
func (c *Client) retryable(failure *Error) bool {
	lacksTopic := failure.Is(ErrNotFound) && failure.Metadata["partition"] == ""
	return failure.retryable() || lacksTopic && c.newTopics.has(failure.Metadata["topic"])
}
