package quorum

import (
	"cmp"
	"context"
	"math/rand/v2"
	"sync"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
)

// ProducerOptions are the options of a producer. A field that is zero has its default.
type ProducerOptions struct {
	// BufferBytes limits the memory for appends without an outcome, 32 MiB by default. While it is
	// used up, new appends wait. A single append may be larger if the producer holds no other one.
	BufferBytes int
	// BatchBytes limits a batch of several appends, 512 KiB by default and 4 MiB at most. A partition
	// takes at most five batches in each round trip, so raise it for a distant cluster.
	BatchBytes int
	// Timeout is how long an append may wait to be sent, 30 seconds by default. A batch is repeated
	// until the time of its newest append is over, and its last attempt may take two seconds more.
	Timeout time.Duration
	// StopAtFailure ends the [Writer] of a partition at its first failed append of any kind. The log
	// then has the first appends without a gap.
	StopAtFailure bool
	// TopicID is the id that the topic must have. Name that of a reader's [Position] if the appends
	// depend on what it has read. By default the producer is bound to the topic's present id.
	TopicID uint64
}

func (o *ProducerOptions) complete() (ProducerOptions, *Error) {
	full := orZero(o)
	if failure := full.check(); failure != nil {
		return full, failure
	}
	full.BufferBytes = cmp.Or(full.BufferBytes, 32<<20)
	full.BatchBytes = cmp.Or(full.BatchBytes, 512<<10)
	full.Timeout = cmp.Or(full.Timeout, defaultTimeout)
	return full, nil
}

// Producer appends to the partitions of one topic, each record once, through failovers.
//
// A record with a key goes to the partition [PartitionOfKey], which hashes only the key's first
// component if the topic has key.partitioner=prefix. Records without a key go to one partition at a
// time, in turn. [Writer] has the guarantees for each partition.
type Producer struct {
	buffer  *buffer
	topic   string
	topicID uint64
	partitioner
	// An id without a name is valid on every partition.
	id       identity
	firstKey sync.Once

	// The buffer's mutex guards the rest.
	writers map[uint32]*Writer
	// The partition for records without a key, and the bytes that it has got in this turn.
	turn      uint32
	turnBytes int
}

// Producer returns a producer for a topic that exists. The context limits only this call, and the
// options may be nil. Close the producer when you are done.
func (c *Client) Producer(
	ctx context.Context, topic string, options *ProducerOptions,
) (*Producer, error) {
	action := "create a producer for " + topic
	o, failure := options.complete()
	if failure != nil {
		return nil, failure.during(action)
	}
	described, failure := c.describeForKeys(ctx, topic)
	if failure != nil {
		return nil, failure.during(action)
	}
	topicID, partitions := described.TopicId, described.PartitionCount
	id, _, failure := c.initProducer(ctx, &pb.InitProducerRequest{})
	if failure != nil {
		return nil, failure.during(action)
	}
	return &Producer{
		buffer: newBuffer(c, o), topic: topic, topicID: cmp.Or(o.TopicID, topicID), id: id,
		partitioner: partitionerOf(described), writers: map[uint32]*Writer{}, turn: rand.N(partitions),
	}, nil
}

// describeForKeys returns a topic that has partitions, as [PartitionOfKey] needs.
func (c *Client) describeForKeys(ctx context.Context, topic string) (*pb.TopicDescription, *Error) {
	answer, failure := invoke(ctx, c, c.admin.DescribeTopic,
		&pb.DescribeTopicRequest{Name: topic, ClusterId: c.clusterID})
	if failure == nil && answer.Topic.GetPartitionCount() == 0 {
		failure = &Error{Code: codes.Unknown, Message: "the topic has no partitions"}
	}
	return answer.GetTopic(), failure
}

func (c *Client) initProducer(
	ctx context.Context, request *pb.InitProducerRequest,
) (_ identity, topicID uint64, _ *Error) {
	request.ClusterId, request.Timeout = c.clusterID, attemptTime()
	answer, failure := invoke(ctx, c, c.log.InitProducer, request)
	if failure == nil && (answer.ProducerId == nil || answer.ProducerEpoch == nil) {
		failure = &Error{Code: codes.Unknown, Message: "malformed response: no producer id"}
	}
	id := identity{answer.GetProducerId(), answer.GetProducerEpoch(), request.Name != ""}
	return id, answer.GetTopicId(), failure
}

// Partitions returns the number of the topic's partitions.
func (p *Producer) Partitions() uint32 { return p.partitions }

// Partition returns the writer for one partition. It ignores the keys when it places records.
func (p *Producer) Partition(index uint32) *Writer {
	p.buffer.mutex.Lock()
	defer p.buffer.mutex.Unlock()
	return p.writer(index)
}

func (p *Producer) writer(index uint32) *Writer {
	if p.writers[index] == nil {
		p.writers[index] = newWriter(p.buffer, partitionName{p.topic, index}, p.topicID, p.id)
	}
	return p.writers[index]
}

func (p *Producer) writerOf(record Record) *Writer {
	if record.Key != nil {
		p.firstKey.Do(func() {
			open := &p.buffer.client.hashingProducers
			open.Store(p, nil)
			context.AfterFunc(p.buffer.life, func() { open.Delete(p) })
		})
		return p.Partition(p.partitionOf(record.Key))
	}
	p.buffer.mutex.Lock()
	defer p.buffer.mutex.Unlock()
	// A turn fills one batch.
	if len(p.writer(p.turn).queue) == 0 || p.turnBytes >= p.buffer.options.BatchBytes {
		p.turn, p.turnBytes = (p.turn+1)%p.partitions, 0
	}
	p.turnBytes += fieldSize(record.encodedSize())
	return p.writer(p.turn)
}

// Send is [Writer.Send] for the record's partition.
func (p *Producer) Send(ctx context.Context, record Record) *Pending {
	return p.writerOf(record).Send(ctx, record)
}

// Append is [Writer.Append] for the record's partition.
func (p *Producer) Append(ctx context.Context, record Record) (Committed, error) {
	return p.writerOf(record).Append(ctx, record)
}

// Put is [Writer.Put] for the key's partition.
func (p *Producer) Put(ctx context.Context, key string, value []byte) (Committed, error) {
	return p.writerOf(Record{Key: []byte(key)}).Put(ctx, key, value)
}

// Delete is [Writer.Delete] for the key's partition.
func (p *Producer) Delete(ctx context.Context, key string) (Committed, error) {
	return p.writerOf(Record{Key: []byte(key)}).Delete(ctx, key)
}

// Flush waits for the outcomes of all appends that began before it. It returns the first failure of
// any Send so far, so a caller that ignores each [Pending] loses no record unawares. [ErrUnknown]
// wins over [ErrRefused], so after a refusal no failed record is in the log.
//
// A failure also fails every later Flush and Close, although the producer still takes appends. To
// go on after a failure, or to share the producer among handlers, send through a [Scope].
func (p *Producer) Flush(ctx context.Context) error { return p.buffer.flush(ctx) }

// Close refuses new appends, and flushes. If the context ends first, appends that were not sent are
// refused, and those on their way become unknown.
func (p *Producer) Close(ctx context.Context) error { return p.buffer.close(ctx) }

// NamedProducer is the only writer of its name on a partition.
//
// It ends with [ErrFenced] when a successor takes the name. It ends with [ErrEnded] when a Send
// fails, or when it gives up a batch whose outcome is unknown, because only a successor can go on
// safely. It then refuses every append at once. Use Append for a record that may be refused.
type NamedProducer struct {
	*Writer
}

// NamedProducer binds a name on a partition, and so fences all earlier producers of that name:
// their appends that are not in the log by now never get there. A [Table] or a [Client.Tail] that
// begins afterwards therefore sees all that they have written.
//
// The context limits only this call, and the options may be nil. After an error, the predecessors
// may be fenced or not.
func (c *Client) NamedProducer(
	ctx context.Context, topic string, partition uint32, name string, options *ProducerOptions,
) (*NamedProducer, error) {
	at := partitionName{topic, partition}
	action := "create the producer " + name + " for " + at.String()
	o, failure := options.complete()
	if name == "" {
		failure = invalid("the name is empty")
	}
	if failure = cmp.Or(failure, checkText("the name", name, nameBytesMax)); failure != nil {
		return nil, failure.during(action)
	}
	id, topicID, failure := c.initProducer(ctx, &pb.InitProducerRequest{
		Name: name, Topic: topic, Partition: &partition, TopicId: unlessZero(o.TopicID)})
	if failure != nil {
		return nil, failure.during(action)
	}
	return &NamedProducer{newWriter(newBuffer(c, o), at, topicID, id)}, nil
}

// Flush is like [Producer.Flush].
func (p *NamedProducer) Flush(ctx context.Context) error { return p.buffer.flush(ctx) }

// Close is like [Producer.Close].
func (p *NamedProducer) Close(ctx context.Context) error { return p.buffer.close(ctx) }
