package quorum

// A consumer group (docs/consume.md) is a call of LogService.Consume. This file has the interface,
// consume_stream.go the streams and the lease, and consume_grants.go the batches and handlers.

import (
	"cmp"
	"context"
	"math"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/protobuf/types/known/durationpb"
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
// record is handled at least once, and by default a crash repeats one batch of each partition, or
// two of a large backlog if its position cannot be stored then. A frozen member may finish its
// batch beside its successor, so effects must be idempotent or check [Batch.Token]. A batch has the
// records that have arrived, and never waits for more.
//
// After each grant the first batch has one record. The limit doubles with each full batch that
// takes at most a third of the group's lead.timeout.ms, or twice the time of a single record. A
// slower batch halves the limit. With [ConsumeOptions.StoreInterval], each partition of a backlog
// buffers up to about 2 MiB of records.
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
	o := orZero(options)
	failure := cmp.Or(o.check(handle != nil), checkText("the topic", topic, nameBytesMax),
		checkText("the group", group, nameBytesMax))
	if failure != nil {
		return failure.during("consume " + topic + " in group " + group)
	}
	o.Member = cmp.Or(o.Member, newMemberID())
	k := &consumer{client: c, topic: topic, group: group, options: o, handle: handle,
		timeout: leadTimeoutDefault, results: newMailbox[handlerResult](), grants: map[uint32]*grant{},
		handling: map[uint32]*grant{}, handlerErrors: map[uint32]error{}}
	return k.run(ctx)
}

// opening returns the part of a first request that is the same for all streams.
func (k *consumer) opening() *pb.ConsumeRequest {
	o := k.options
	request := &pb.ConsumeRequest{ClusterId: k.client.clusterID, Topic: k.topic, Group: k.group,
		Member: o.Member, MaxRecords: uint32(min(o.BatchRecords, math.MaxInt32)),
		Window: math.MaxInt32, UntilEnd: o.UntilEnd}
	if o.StoreInterval > 0 {
		request.StoreInterval = durationpb.New(o.StoreInterval)
	}
	if o.Start.latest {
		request.Start = &pb.ConsumeRequest_Latest{Latest: true}
	} else if o.Start.time != nil {
		request.Start = &pb.ConsumeRequest_TimestampMs{TimestampMs: o.Start.time.UnixMilli()}
	}
	return request
}
