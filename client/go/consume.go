package quorum

// A consumer group is Lead on a topic of positions (docs/consume.md). This file has the call as a
// whole, and consume_partition.go the work on one granted partition.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"golang.org/x/sync/errgroup"
)

const (
	defaultBatchRecords = 1000
	// The pause between two checks of the topics. Only two failures in a row count, because one node
	// may lag.
	topicCheckInterval = 4 * time.Second
	endCheckFirst      = 100 * time.Millisecond
	endCheckMax        = time.Second
	endQueriesMax      = 16
)

// ConsumeOptions are the options of [Client.Consume].
type ConsumeOptions struct {
	// Member is the id of this copy, as in [LeadOptions].
	Member string
	// BatchRecords limits the records of a batch, 1,000 by default. A batch also ends at 1 MiB.
	BatchRecords int
	// Start counts only for a partition without a stored position. It is the earliest record by
	// default, or [FromLatest] or [FromTime]. A partition that the topic gains during the call starts
	// at its earliest record instead of the latest.
	Start Start
	// UntilEnd returns once this copy's partitions have reached the ends that they had when the call
	// began. It waits while a partition has no live owner. Any failure then ends the call.
	UntilEnd bool
	// OnError gets each failure that pauses a partition, and [ErrHung] for a handler that outlasts a
	// revoke by lead.timeout.ms. Both are logged too. It runs on any goroutine, and must not block.
	OnError func(partition uint32, err error)
}

// Batch has consecutive records of one partition.
type Batch struct {
	Partition uint32
	// Entries is never empty, and belongs to the handler.
	Entries []Entry
	// Token is the fencing token of this copy's ownership of the partition.
	Token Token
}

// Consume reads a topic as a member of a consumer group, from where the group has stopped. The
// group is a topic with cleanup.policy=compact, without key.partitioner, and with at least as many
// partitions. Its members share the partitions evenly. The options may be nil.
//
// The function handle gets the batches of one partition in order, and those of different partitions
// concurrently. Its success stores the position behind the batch, and nothing else does. So each
// record is handled at least once, and a crash repeats at most one batch of each partition. A
// frozen member may finish its batch beside its successor, so effects must be idempotent or check
// [Batch.Token]. A batch has the records that have arrived, and never waits for more.
//
// An error of handle pauses only its partition, as with [LeadOptions.RestartOnError]. After each
// grant the first batch has one record, and each success doubles the limit. So the retries advance
// to a bad record, and the error then has the command that skips it. A stored position that the log
// no longer has also pauses its partition, because Consume never skips a record by itself.
//
// When ctx ends, Consume starts no further batch, hands its partitions over, and returns nil. The
// context of handle ends only when the partition is lost, so a stop or a rebalance repeats nothing
// if handle returns within the group's lead.timeout.ms. Errors of a whole topic end the call, such
// as [ErrNotFound], [ErrAccessDenied], or a topic that has outgrown its group. Consume always waits
// for all calls of handle. A panic in handle ends the process.
func (c *Client) Consume(
	ctx context.Context, topic, group string, options *ConsumeOptions,
	handle func(context.Context, Batch) error,
) error {
	k := &consumer{client: c, topic: topic, group: group, options: orZero(options), handle: handle,
		tails: newMultiplexer(c)}
	if failure := k.prepare(ctx); failure != nil {
		if ctx.Err() != nil {
			return nil
		}
		return k.describe(failure)
	}
	k.running, k.stop = context.WithCancel(ctx)
	defer k.stop()
	helping, release := c.bind(k.running)
	var helpers sync.WaitGroup
	helpers.Go(func() { k.tails.run(helping) })
	helpers.Go(func() { k.watchTopics(helping) })
	if k.options.UntilEnd {
		helpers.Go(func() { k.stopAtEnd(helping) })
	}
	// Each input has its own Lead group. Two inputs would otherwise split the group's partitions.
	err := c.LeadWith(k.running, group, &LeadOptions{Group: topic, Member: k.options.Member,
		RestartOnError: !k.options.UntilEnd, OnError: k.options.OnError,
		Table: func(uint32) TableOptions {
			return TableOptions{Keep: func(key string) bool { return key == topic }}
		}}, k.work)
	release()
	helpers.Wait()
	if failure := k.failure.Load(); failure != nil {
		return failure
	}
	return err
}

// consumer is one call of Consume.
type consumer struct {
	client       *Client
	topic, group string
	options      ConsumeOptions
	handle       func(context.Context, Batch) error
	tails        *multiplexer
	// The topic's partitions when the call began, and with UntilEnd their ends.
	firstCount uint32
	ends       []Position
	// Ends when no further batch may start.
	running context.Context
	stop    context.CancelFunc

	// The topic's partitions at the last check.
	count atomic.Uint32
	// Whether the group gives each partition a standby, and not only one that is about to move.
	keepsStandbys atomic.Bool
	// The first failure that has ended the call.
	failure atomic.Pointer[Error]
	// The running shards, and by partition the Token of the last one that has reached its end.
	working  atomic.Int64
	finished sync.Map
}

func (k *consumer) describe(failure *Error) *Error {
	return failure.during("consume " + k.topic + " in group " + k.group)
}

func (k *consumer) fail(failure *Error) {
	k.failure.CompareAndSwap(nil, failure)
	k.stop()
}

func (k *consumer) prepare(ctx context.Context) *Error {
	if failure := cmp.Or(k.options.check(k.handle != nil),
		checkText("the topic", k.topic, nameBytesMax),
		checkText("the group", k.group, nameBytesMax)); failure != nil {
		return failure
	}
	if k.group == k.topic {
		return invalid("the group is the topic itself; its positions need a topic of their own")
	}
	k.options.Member = cmp.Or(k.options.Member, newMemberID())
	k.options.BatchRecords = cmp.Or(k.options.BatchRecords, defaultBatchRecords)
	if failure := k.checkTopics(ctx); failure != nil {
		return failure
	}
	if k.firstCount = k.count.Load(); !k.options.UntilEnd {
		return nil
	}
	k.ends = make([]Position, k.firstCount)
	queries, ctx := errgroup.WithContext(ctx)
	queries.SetLimit(endQueriesMax)
	for index := range k.firstCount {
		queries.Go(func() error {
			end, failure := k.client.endOf(ctx, partitionName{k.topic, index}, 0, 0)
			if k.ends[index] = end.Position; failure != nil {
				return failure
			}
			return nil
		})
	}
	failure, _ := errors.AsType[*Error](queries.Wait())
	return failure
}

// checkTopics also notes the number of the topic's partitions.
func (k *consumer) checkTopics(ctx context.Context) *Error {
	input, failure := k.client.describeForKeys(ctx, k.topic)
	if failure != nil {
		return failure
	}
	if policy := input.Config["cleanup.policy"]; policy == "compact" || policy == "snapshot" {
		return invalid("the topic has cleanup.policy=" + policy + ", so it keeps a state and not " +
			"every record; follow it with a watch, a table or a machine")
	}
	group, failure := k.client.describeForKeys(ctx, k.group)
	if failure != nil && failure.Is(ErrNotFound) {
		failure.Message = "the group's topic does not exist; " + k.creation(k.group, input)
	}
	switch partitioner := group.GetConfig()["key.partitioner"]; {
	case failure != nil:
		return failure
	case group.Config["cleanup.policy"] != "compact":
		return invalid("the group's topic needs cleanup.policy=compact; " + k.creation("NAME", input))
	case partitioner != "" && partitioner != "none":
		return invalid("the group's topic has key.partitioner, but each of its partitions needs the " +
			"same key; " + k.creation("NAME", input))
	case group.PartitionCount < input.PartitionCount:
		return invalid(fmt.Sprintf("the topic has %d partitions, but the group has only %d; run: "+
			"quorumctl topic alter %s --partitions=%[1]d --force",
			input.PartitionCount, group.PartitionCount, k.group))
	}
	k.count.Store(input.PartitionCount)
	k.keepsStandbys.Store(group.Config["lead.standbys"] == "1")
	return nil
}

func (*consumer) creation(group string, input *pb.TopicDescription) string {
	return fmt.Sprintf("to create a group, run: quorumctl topic create %s --partitions=%d "+
		"--config=cleanup.policy=compact --config=segment.bytes=1MiB", group, input.PartitionCount)
}

func (k *consumer) watchTopics(ctx context.Context) {
	for failedBefore := false; sleep(ctx, topicCheckInterval); {
		failure := k.checkTopics(ctx)
		failed := failure != nil && (failure.Reason == "INVALID_REQUEST" || isOfWholeTopic(failure))
		if failed && failedBefore {
			k.fail(k.describe(failure))
		}
		failedBefore = failed
	}
}

// isOfWholeTopic looks only at the failure's own reason, because a handler's error is its cause.
func isOfWholeTopic(failure *Error) bool {
	return failure.Is(ErrNotFound) && failure.Metadata["partition"] == "" ||
		failure.Is(ErrAccessDenied) || failure.Is(ErrUnauthenticated)
}

// stopAtEnd asks the coordinator, because a member cannot tell whether further grants will come.
func (k *consumer) stopAtEnd(ctx context.Context) {
	for pause := endCheckFirst; sleep(ctx, pause); {
		if k.working.Load() > 0 {
			pause = endCheckFirst
			continue
		}
		owners, err := k.client.Owners(ctx, k.group, k.topic)
		if failure, failed := errors.AsType[*Error](err); failed && isOfWholeTopic(failure) {
			k.fail(failure)
		} else if !failed && k.isAtEnd(owners) {
			k.stop()
		}
		pause = min(2*pause, endCheckMax)
	}
}

// isAtEnd is false while a partition may still come to this member, such as that of a killed one.
func (k *consumer) isAtEnd(owners Owners) bool {
	own := slices.IndexFunc(owners.Members, func(m Member) bool { return m.ID == k.options.Member })
	givesUp := func(m Member) bool { return (m.Disconnected || m.Leaving) && len(m.Shards) > 0 }
	if own < 0 || len(owners.Members[own].Standby) > 0 && !k.keepsStandbys.Load() ||
		len(owners.Unowned) > 0 || slices.ContainsFunc(owners.Members, givesUp) {
		return false
	}
	for partition, token := range owners.Members[own].Shards {
		if finished, _ := k.finished.Load(partition); finished != token {
			return false
		}
	}
	return true
}
