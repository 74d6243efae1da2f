package quorum

// Reads and conditional writes of one key (docs/internals/clients.md, "Get and compare-and-set").

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"
)

// KeyState is the result of [Client.Get], and the condition of [Producer.CompareAndSet].
type KeyState struct {
	Topic     string
	Partition uint32
	Key       string
	// Value is nil if the key is absent or deleted.
	Value []byte
	// Next is the position of the read: the value is the result of all records below it.
	Next Position
}

// GetOptions are the options of [Client.Get].
type GetOptions struct {
	// Partition is where the key is. By default it is where a new [Producer] would put the key, which
	// takes one more call. Name the partition to save that call, if writers place keys themselves, or
	// if the key was written before the topic grew.
	Partition *uint32
	// StaleOK lets a replica answer without asking the leader.
	StaleOK bool
}

// Get reads one key of a topic with cleanup.policy=compact. The result covers every append that was
// acknowledged before the call, unless it may be stale. The options may be nil.
//
// Each call goes to a node. To read often, keep a [Table].
func (c *Client) Get(
	ctx context.Context, topic, key string, options *GetOptions,
) (KeyState, error) {
	ctx, release := c.limit(ctx)
	defer release()
	o, action := orZero(options), "get a key of "+topic
	place := &pb.GetRequest_Partition{Partition: orZero(o.Partition)}
	request := &pb.GetRequest{ClusterId: c.clusterID, Topic: topic, Place: place, StaleOk: o.StaleOK,
		KeyKind: &pb.GetRequest_BinaryKey{BinaryKey: []byte(key)}}
	var placed partitioner
	if o.Partition == nil {
		described, failure := c.describeForKeys(ctx, topic)
		if failure != nil {
			return KeyState{}, failure.during(action)
		}
		c.warnOfOutgrownProducers(described)
		placed = partitionerOf(described)
		place.Partition = placed.partitionOf([]byte(key))
		// The number of partitions is valid only for this id.
		request.TopicId = &described.TopicId
	}
	answer, failure := c.scan(ctx, request)
	if failure != nil {
		return KeyState{}, failure.during(action)
	}
	c.notePlacement(topic, placed)
	state := KeyState{Topic: topic, Partition: place.Partition, Key: key,
		Next: Position{answer.GetTopicId(), answer.GetNextOffset(), answer.GetLeaderEpoch()}}
	if record := answer.Record; record != nil {
		// A record has only one of the two.
		state.Value = append([]byte(record.GetValue()), record.GetBinaryValue()...)
	}
	return state, nil
}

// notePlacement notes how a get has hashed its key, or the zero value if the caller has named the
// partition. Such a caller places keys itself, so the zero value stays.
func (c *Client) notePlacement(topic string, placed partitioner) {
	if before, known := c.hashedOver.LoadOrStore(topic, placed); known && before != (partitioner{}) {
		c.hashedOver.Store(topic, placed)
	}
}

// warnOfOutgrownProducers warns once for each producer. A producer keeps its count, because the
// order of a key's records depends on it.
func (c *Client) warnOfOutgrownProducers(topic *pb.TopicDescription) {
	for key := range c.hashingProducers.Range {
		p := key.(*Producer)
		if p.topicID != topic.TopicId || p.partitions >= topic.PartitionCount {
			continue
		}
		if _, first := c.hashingProducers.LoadAndDelete(p); first && p.buffer.life.Err() == nil {
			c.logger().Warn("quorum: the topic has grown; reopen its producer, because a get does not "+
				"find the keys that it places by the old count",
				"topic", p.topic, "from", p.partitions, "to", topic.PartitionCount)
		}
	}
}

func (c *Client) scan(ctx context.Context, request *pb.GetRequest) (*pb.GetResponse, *Error) {
	limit := attemptTimeout
	var w routeOptions
	return retryLoop(ctx, c, func(ctx context.Context) (*pb.GetResponse, *Error, bool) {
		request.Timeout = durationpb.New(limit)
		// One lost attempt may be a frozen node. Two suggest a large value.
		w.pace.transfer = w.pace.moves+w.pace.expiries >= 2
		answer, failure, again := invokeOnce(ctx, c, &w, limit+answerGrace, c.log.Get, request)
		if e := orZero(failure); e.Code == codes.DeadlineExceeded && e.Reason != "" {
			// The scan of a large partition must get the time to finish.
			limit = min(2*limit, defaultTimeout)
		}
		return answer, failure, again
	})
}

// CompareAndSet sets the key of a state, unless the key was written after the state was read. Nil
// counts as an empty value. Further records go into the same batch in the state's partition, and
// their keys must be unchanged since that read too. If all gets of this client in the topic have
// hashed their keys, a record that hashes to another partition is refused, because no such get
// would find it.
//
// After [ErrConflict], nothing was written: get the key, and decide again. After [ErrUnknown], the
// update may still commit, so deciding again could apply it twice.
func (p *Producer) CompareAndSet(
	ctx context.Context, state KeyState, value []byte, also ...Record,
) (Committed, error) {
	return p.appendIfUnchanged(ctx, state, append([]Record{rowRecord(state.Key, value)}, also...))
}

// CompareAndDelete is like [Producer.CompareAndSet], with a tombstone for the key.
func (p *Producer) CompareAndDelete(
	ctx context.Context, state KeyState, also ...Record,
) (Committed, error) {
	return p.appendIfUnchanged(ctx, state, append([]Record{{Key: []byte(state.Key)}}, also...))
}

func (p *Producer) appendIfUnchanged(
	ctx context.Context, state KeyState, records []Record,
) (Committed, error) {
	if failure := p.checkUpdate(state, records); failure != nil {
		return Committed{}, failure.with(ErrRefused).during("compare-and-set in " + p.topic)
	}
	w := p.Partition(state.Partition)
	unchanged := &appendCondition{&state.Next.Offset, unlessZero(state.Next.LastEpoch), true}
	return w.finish(ctx, w.enqueue(ctx, &Pending{condition: unchanged, apart: true}, records))
}

func (p *Producer) checkUpdate(state KeyState, records []Record) *Error {
	switch {
	case state.Topic != p.topic:
		return invalid(fmt.Sprintf("the state is of the topic %q", state.Topic))
	case cmp.Or(state.Next.TopicID, p.topicID) != p.topicID:
		return &Error{Code: codes.FailedPrecondition, Reason: "TOPIC_REPLACED", Message: fmt.Sprintf(
			"the state has the topic id %d, and the producer %d", state.Next.TopicID, p.topicID)}
	case slices.ContainsFunc(records, func(r Record) bool { return r.Key == nil }):
		return invalid("each record needs a key")
	case p.misplacesKeys(state, records):
		return invalid("a further key hashes to another partition, so a get would not find it; " +
			"if you place keys yourself, get the state with GetOptions.Partition")
	}
	return checkPosition("KeyState.Next", state.Next)
}

// misplacesKeys reports whether no get of this client would find one of the further records. A
// caller that has named a partition places keys itself.
func (p *Producer) misplacesKeys(state KeyState, records []Record) bool {
	noted, _ := p.buffer.client.hashedOver.Load(p.topic)
	placed, _ := noted.(partitioner)
	elsewhere := func(r Record) bool { return placed.partitionOf(r.Key) != state.Partition }
	return placed.partitions != 0 && !elsewhere(records[0]) && slices.ContainsFunc(records, elsewhere)
}
