package quorum

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"os"
	"strings"
	"time"
)

// The context of a shard ends with one of these causes, or with the error that has ended its
// writer, its table or its member. [context.Cause] returns it.
var (
	// ErrRevoked means that the shard moves. Appends still succeed until the function returns, if
	// they get a context that has not ended.
	ErrRevoked = errors.New("the shard was revoked by a rebalance")
	// ErrLost means that the shard or the [Lock] may have another owner already.
	ErrLost = errors.New("the shard is lost")
)

// ErrHung means that a function still runs one lead.timeout.ms after its shard has ended.
var ErrHung = errors.New("the function is still running after its shard ended")

// The timeout of a shard's appends, unless the program sets one.
const shardAppendTimeout = 100 * 365 * 24 * time.Hour

// LeadOptions are the options of [Client.LeadWith].
type LeadOptions struct {
	// Group is "lead" by default. Each group of a topic has its own owners.
	Group string
	// Member is the id of this copy, such as the name of its pod. A new process with the same id
	// replaces the old one, and inherits its shards. The default is the host's name with a random
	// ending.
	Member string
	// Address is any text of at most 1 KiB, which [Client.Owners] shows to others.
	Address string
	// NoTable reads nothing, so the member needs no role `read`, and [Shard.Table] returns nil.
	NoTable bool
	// Table returns the options for each new table, and must not block. Saved is ignored. All tables
	// share a goroutine, so an OnChange that waits holds up the other shards.
	Table func(partition uint32) TableOptions
	// Producer has the options of the shards' writers. They share one buffer. Without a Timeout, an
	// append waits as long as its shard lives.
	Producer ProducerOptions

	// RestartOnError lets an error of the function or of a table end only its own shard. The
	// partition is granted again, and its next call waits 0.1 s, and twice as long after each further
	// failure, up to 10 s. The backoff resets after a minute without failures. A table restarts only
	// if it is full, a record is unreadable, or the log begins with an uploaded snapshot. Its other
	// errors still end Lead, as do errors of the whole topic, such as [ErrAccessDenied].
	// [ErrRecordsLost] is no failure: the shard ends, and its table is reloaded.
	RestartOnError bool
	// LeaveOnHang leaves the group if a function still runs one lead.timeout.ms after its shard has
	// ended, so that other copies get all shards. The member joins again when the function returns.
	LeaveOnHang bool
	// OnError gets each error that restarts a shard, and [ErrHung] for each function that hangs. Both
	// are logged too. A refused append that ends its shard, as a Send does, restarts it in this way
	// even without RestartOnError. OnError runs on any goroutine, and must not block.
	OnError func(partition uint32, err error)
}

// Lead joins the topic's group, and calls work in a goroutine for each partition that this copy
// gets. The copies share the partitions evenly. The log refuses the appends of every earlier owner,
// and the shard's table has all that they have written.
//
// The context of work ends when the shard is revoked or lost, or when its writer has ended. It also
// ends when no coordinator has answered for 0.9 of the topic's lead.timeout.ms. Work must return
// then, and its result is ignored. If the partition comes back, work is called again, never before
// the earlier call has returned. A shard whose work returns nil early stays with this copy.
//
// Lead goes on when nodes fail. When ctx ends, it hands each shard over as soon as the successor
// has read it, and then returns nil. An error of work or of a table does the same, and is returned,
// unless [LeadOptions.RestartOnError] is set. Lead also ends with an error that lasts, such as
// [ErrMemberReplaced], [ErrNotFound] or [ErrAccessDenied]. It always waits for all calls of work.
// A panic in work ends the process.
//
// A member that is blocked, for example by an outage, a full disk or partitions that stay unowned,
// logs a warning every 10 s.
func (c *Client) Lead(
	ctx context.Context, topic string, work func(context.Context, *Shard) error,
) error {
	return c.LeadWith(ctx, topic, nil, work)
}

// LeadWith is [Client.Lead] with options, which may be nil.
func (c *Client) LeadWith(
	ctx context.Context, topic string, options *LeadOptions, work func(context.Context, *Shard) error,
) error {
	o := orZero(options)
	var failure *Error
	o.Producer.Timeout = cmp.Or(o.Producer.Timeout, shardAppendTimeout)
	o.Producer, failure = o.Producer.complete()
	if work == nil {
		failure = invalid("the function work is nil")
	}
	// gRPC would fail a text that is not UTF-8 with a code that counts as retryable.
	failure = cmp.Or(failure, o.check(), checkText("the topic", topic, nameBytesMax))
	if failure != nil {
		return failure.during("lead " + topic)
	}
	o.Member = cmp.Or(o.Member, newMemberID())
	m := newMember(ctx, c, topic, o, work)
	for {
		if err := m.run(ctx); err != nil || !m.hung || ctx.Err() != nil {
			return err
		}
		m = m.successor()
	}
}

func newMemberID() string {
	host, _ := os.Hostname()
	return cmp.Or(host, "member") + "-" + strings.ToLower(rand.Text()[:8])
}

// Token is a fencing token: the position of an ownership grant, a [Lock], or a [Machine]'s command.
// It rises with each of them, so another system can refuse a former owner by it.
type Token struct {
	// Epoch must be compared first, because offsets can repeat after a recovery.
	Epoch int64
	// Offset lies above all records of earlier owners, and below all records of this one.
	Offset int64
}

// Compare returns -1 if t is older than the other token, 0 if it is the same, and otherwise +1.
func (t Token) Compare(other Token) int {
	return cmp.Or(cmp.Compare(t.Epoch, other.Epoch), cmp.Compare(t.Offset, other.Offset))
}
