package quorum

// A consumer group is Lead on a topic of positions (docs/consume.md). This file has the call as a
// whole, and consume_partition.go the work on one granted partition.

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	defaultBatchRecords = 1000
	// The pause between two checks of the topics. Only two failures in a row count, because one node
	// may lag.
	topicCheckInterval = 4 * time.Second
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
	// began. A partition that fails is not retried. The others go on, and Consume then returns the
	// first failure, and has logged the later ones. It waits while a partition has no live owner,
	// unless the end of some partition is still unknown after 30 s, which is a failure too.
	UntilEnd bool
	// StoreInterval stores each partition's position only so often, instead of after each batch, so
	// that no batch waits for a commit. A crash then repeats the batches of one interval, and one
	// more. A stop, a rebalance and a failure still store the position.
	StoreInterval time.Duration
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
// A compacted input needs history.ms. The group gets its changes, not its state: a deletion is a
// record without a value. If a snapshot has replaced the earliest records, a partition without a
// stored position fails with [ErrRecordsGone], unless [ConsumeOptions.Start] is a time or latest.
//
// The function handle gets the batches of one partition in order, and those of different partitions
// concurrently. Its success stores the position behind the batch, and nothing else does. So each
// record is handled at least once, and by default a crash repeats at most one batch of each
// partition. A frozen member may finish its batch beside its successor, so effects must be
// idempotent or check [Batch.Token]. A batch has the records that have arrived, and never waits
// for more.
//
// After each grant the first batch has one record. The limit doubles with each full batch that
// takes at most a third of the group's lead.timeout.ms, or twice the time of a single record. A
// slower batch halves the limit. Behind a backlog, each partition buffers up to about 3 MiB of
// records beside its running batch.
//
// An error of handle pauses only its partition, as with [LeadOptions.RestartOnError], but a stored
// batch resets the backoff. The retries advance to a bad record, and the error then has the command
// that skips it. A stored position that the log no longer has also pauses its partition, because
// Consume never skips a record by itself. That error has the command that repairs the position.
// Consume logs a warning if a batch outlasts lead.timeout.ms, and while it is blocked, like
// [Client.Lead].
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
		tails: newMultiplexer(c), obstacles: newObstacles(), began: time.Now()}
	k.tails.obstacles = k.obstacles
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
		k.queryEnds(helping, &helpers)
		helpers.Go(func() { k.stopAtEnd(helping) })
	}
	// Each input has its own Lead group. Two inputs would otherwise split the group's partitions.
	err := c.runMember(k.running, group, LeadOptions{Group: topic, Member: k.options.Member,
		RestartOnError: !k.options.UntilEnd, OnError: k.options.OnError,
		Table: func(uint32) TableOptions {
			return TableOptions{Keep: func(key string) bool { return key == topic }}
		}}, k.work, k.obstacles)
	release()
	helpers.Wait()
	if failure := k.failure.Load(); failure != nil {
		err = failure
	}
	if first := k.setAsideFailure.Load(); first != nil && err == nil {
		return first
	} else if first != nil {
		k.logFailure(first)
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
	obstacles    *obstacles
	began        time.Time
	// The topic's partitions when the call began, and with UntilEnd their ends.
	firstCount uint32
	ends       []endQuery
	// Ends when no further batch may start.
	running context.Context
	stop    context.CancelFunc

	// The topic's partitions at the last check.
	count atomic.Uint32
	// Whether the topic has cleanup.policy=compact.
	compacted atomic.Bool
	// Whether the group gives each partition a standby, and not only one that is about to move.
	keepsStandbys atomic.Bool
	// The first failure that has ended the call.
	failure atomic.Pointer[Error]
	// With UntilEnd, the first failure of a single partition.
	setAsideFailure atomic.Pointer[Error]
	// The running shards, and by partition the Token of the last one that has reached its end.
	working  atomic.Int64
	finished sync.Map
}

func (k *consumer) describe(failure *Error) *Error {
	return failure.during("consume " + k.topic + " in group " + k.group)
}

func (k *consumer) describeAt(at partitionName, failure *Error) *Error {
	return failure.during("consume " + at.String() + " in group " + k.group)
}

func (k *consumer) fail(failure *Error) {
	k.failure.CompareAndSwap(nil, failure)
	k.stop()
}

// logFailure makes the text the message, because the default logger would escape its command in an
// attribute. A command also ends its line, so that it can be pasted.
func (k *consumer) logFailure(failure *Error, attributes ...any) {
	if strings.Contains(failure.Error(), "run: quorumctl ") {
		attributes = nil
	}
	k.client.logger().Error(failure.Error(), attributes...)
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
	failure := k.checkTopics(ctx)
	k.firstCount = k.count.Load()
	return failure
}

// endOf returns the end of a partition of the topic, which must have the id unless that is 0.
func (k *consumer) endOf(ctx context.Context, index uint32, topicID uint64) (Position, *Error) {
	at := partitionName{k.topic, index}
	k.obstacles.note(at, at, errNoLeader)
	defer k.obstacles.clear(at)
	end, failure := k.client.endOf(ctx, at, topicID, 0)
	return end.Position, failure
}

// checkTopics also notes the number of the topic's partitions.
func (k *consumer) checkTopics(ctx context.Context) *Error {
	input, failure := k.client.describeForKeys(ctx, k.topic)
	if failure != nil {
		return failure
	}
	policy := input.Config["cleanup.policy"]
	switch history, _ := strconv.ParseInt(input.Config["history.ms"], 10, 64); {
	case policy == "snapshot":
		return invalid("the topic has cleanup.policy=snapshot, so it keeps a state and not every " +
			"record; follow it with a machine")
	case policy == "compact" && history <= 0:
		return invalid("the topic has cleanup.policy=compact and no history.ms, so compaction may " +
			"remove a change before the group has read it; set history.ms with quorumctl topic alter")
	}
	group, failure := k.client.describeForKeys(ctx, k.group)
	partitions := input.PartitionCount
	if failure != nil && failure.Is(ErrNotFound) {
		failure.Message = "the group's topic does not exist" + creationAdvice(k.group, partitions)
	}
	switch {
	case failure != nil:
		return failure
	case group.Config["cleanup.policy"] != "compact":
		return invalid("the group's topic needs cleanup.policy=compact" +
			creationAdvice("NAME", partitions))
	case hasPartitioner(group.Config):
		return invalid("the group's topic has key.partitioner, but each of its partitions needs the " +
			"same key" + creationAdvice("NAME", partitions))
	case group.PartitionCount < partitions:
		return invalid(fmt.Sprintf("the topic has %d partitions, but the group has only %d%s",
			partitions, group.PartitionCount, growthAdvice(k.group, partitions)))
	}
	k.count.Store(partitions)
	k.compacted.Store(policy == "compact")
	k.keepsStandbys.Store(group.Config["lead.standbys"] == "1")
	return nil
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
