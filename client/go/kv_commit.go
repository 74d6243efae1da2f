package quorum

// The attempts of a write of keys (proto/quorum/v1/commit.proto). A write with a stamp may be sent
// to any node any number of times. Once an attempt is in doubt, the request must not change: a new
// stamp, a new topic id or a plain Txn could store the write a second time.

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
)

const (
	// Further writes of a client's KVs to the topic wait, because each needs an id, and a partition
	// remembers only 10,000. So many fill two batches.
	stampSlotsMax = 256
	// Each shard has so many slots of its own.
	shardSlotsMax = 64
	// After one vain wait for a stamp, leases and lock releases do not wait for so long. Otherwise
	// the waits of a loop that renews several keys would add up to their TTL.
	stampShortageTime = 30 * time.Second
	// After UNIMPLEMENTED, writes skip Commit for so long. A caller that may write only a prefix
	// always gets that answer. The time is short, because a stamp gives more writes a certain outcome.
	unservedTime = 10 * time.Second

	errConditionFailed = reasonError("CONDITION_FAILED")
)

// keyTopic is what a client knows of the topic with one id.
type keyTopic struct {
	id         uint64
	partitions uint32

	mutex sync.Mutex
	// The position of a recent write, by partition.
	written map[uint32]Token
}

func newKeyTopic(id uint64, partitions uint32) *keyTopic {
	return &keyTopic{id: id, partitions: partitions, written: map[uint32]Token{}}
}

func (t *keyTopic) noteWrite(entry *pb.KeyEntry) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.written[entry.GetPartition()] = Token{entry.GetLeaderEpoch(), entry.GetOffset()}
}

// lastWrite returns the zero value if the client has not written to the Txn's partition yet. It
// hashes the whole key, because with key.partitioner=prefix a node ignores the offset unless the
// Txn names its partition.
func (t *keyTopic) lastWrite(txn *pb.TxnRequest) Token {
	partition := txn.GetPartition()
	if txn.Partition == nil {
		partition = PartitionOfKey(firstKey(txn), t.partitions)
	}
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return t.written[partition]
}

// firstKey returns the first key that a Txn writes, or nil.
func firstKey(txn *pb.TxnRequest) []byte {
	switch {
	case len(txn.Puts) > 0:
		return txn.Puts[0].GetBinaryKey()
	case len(txn.Deletes) > 0:
		return txn.Deletes[0].GetBinaryKey()
	}
	return nil
}

// busySlots has a value for each outstanding write.
type busySlots chan struct{}

// stampSlots has a client's producer ids for one topic. Each has one write outstanding.
type stampSlots struct {
	// The slots of the client's KVs.
	busy busySlots
	// Nil until the topic has been described.
	topic atomic.Pointer[keyTopic]
	// When a lease last waited in vain, or nil.
	shortageAt atomic.Pointer[time.Time]
	// When Commit was last answered with UNIMPLEMENTED, or nil.
	unservedAt atomic.Pointer[time.Time]
	// Whether a Commit has succeeded.
	served atomic.Bool

	mutex sync.Mutex
	// Each with its next counter as the epoch. The last one is taken first, so that few stay in use.
	free []identity
}

func (c *Client) stampSlotsOf(topic string) *stampSlots {
	slots, found := c.stampSlots.Load(topic)
	if !found {
		slots, _ = c.stampSlots.LoadOrStore(topic, &stampSlots{busy: make(busySlots, stampSlotsMax)})
	}
	return slots.(*stampSlots)
}

// take returns nil if no id is free.
func (s *stampSlots) take() *pb.ProducerStamp {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	last := len(s.free) - 1
	if last < 0 {
		return nil
	}
	id := s.free[last]
	s.free = s.free[:last]
	return stampOf(id)
}

func stampOf(id identity) *pb.ProducerStamp {
	return &pb.ProducerStamp{ProducerId: &id.id, ProducerEpoch: &id.epoch, BaseSequence: new(int64(0))}
}

// release takes nil for an id that was dropped.
func (s *stampSlots) release(used *pb.ProducerStamp) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if used != nil && used.GetProducerEpoch() < math.MaxInt32-1 {
		s.free = append(s.free, identity{used.GetProducerId(), used.GetProducerEpoch() + 1, false})
	}
}

// send takes the write that newWrite has made of the Txn.
func (kv *KV) send(caller context.Context, w *keyWrite, txn Txn) ([]KeyEntry, *Error) {
	ctx := kv.client.limitLazily(caller)
	defer ctx.release()
	w.route.hint = kv.leaderHint(firstKey(w.request.Txn))
	ttl, plainTimeout := txn.leaseTTL(), defaultTimeout/2
	if ttl > 0 {
		// A node that is cut off from its peers must refuse in time for another one to renew the key.
		plainTimeout = min(max(attemptTimeout, ttl/3), plainTimeout)
	}
	answer, failure := w.commit(ctx, ttl)
	if w.unstampable && ctx.Err() == nil {
		w.request.Txn.TopicId = w.pinnedID
		answer, failure = w.sendPlain(ctx, plainTimeout)
	}
	var entries []KeyEntry
	for i, entry := range answer.GetEntries() {
		entries = append(entries, keyEntryOf(entry))
		if i < len(txn.Puts) {
			// A nil value would mean an absent key in IfValue.
			entries[i].Value = append([]byte{}, txn.Puts[i].Value...)
		}
	}
	return entries, failure
}

// keyWrite is one write with all its attempts.
type keyWrite struct {
	client *Client
	// Its field `retry` says whether an attempt is in doubt.
	request  *pb.CommitRequest
	pinnedID *uint64
	route    routeOptions
	// Whether it needs a call of its own, because a lease or a lock depends on it.
	alone   bool
	timeout time.Duration
	slots   *stampSlots
	// Whether Commit is not available, and has certainly written nothing.
	unstampable bool
	// The end of the wait for a slot and its ids.
	stampBy time.Time
	// A lock's own limit for an attempt, or nil.
	attemptTime func(failures int) time.Duration
	attempts    int
	// Nil unless the write is that of a shard.
	shard *Shard
}

// newWrite returns a write that follows a replaced topic, unless it is given a topic id.
func (kv *KV) newWrite(txn Txn, topicID *uint64) (*keyWrite, *Error) {
	request, failure := kv.requestOf(txn, topicID)
	if failure != nil {
		return nil, failure
	}
	leases := slices.ContainsFunc(txn.Puts, func(put Put) bool { return put.TTL != 0 })
	return &keyWrite{client: kv.client, request: &pb.CommitRequest{Txn: request}, pinnedID: topicID,
		alone: leases, route: routeOptions{pace: pace{transfer: isLarge(request)}}}, nil
}

// sendPlain repeats a Txn only while it is refused.
func (w *keyWrite) sendPlain(ctx *lazyLimit, timeout time.Duration) (*pb.TxnResponse, *Error) {
	w.request.Txn.Timeout = durationpb.New(timeout)
	// A transfer must stay at its node, because it cannot be repeated.
	w.route.pace.moves = 1
	// A follower can repeat the Txn if the leader dies.
	w.route.hint = 0
	return repeat(ctx, w.client, func(ctx *lazyLimit) (*pb.TxnResponse, *Error, bool) {
		answer, failure, again := w.sendOnce(ctx, timeout+answerGrace, w.request.Txn)
		return answer, failure, again && failure.outcome == ErrRefused
	})
}

// leaseWait is short, because neither the lease nor the call may run out during the wait.
func (s *stampSlots) leaseWait(ctx context.Context, ttl time.Duration) time.Duration {
	if at := s.shortageAt.Load(); at != nil && time.Since(*at) < stampShortageTime {
		return 0
	}
	deadline, _ := ctx.Deadline()
	return min(ttl/6, time.Until(deadline)/2)
}

// enter occupies a slot. It takes a free one even if the wait is 0.
func (s busySlots) enter(ctx context.Context, wait time.Duration) *Error {
	select {
	case s <- struct{}{}:
		return nil
	default:
	}
	select {
	case s <- struct{}{}:
		return nil
	case <-time.After(wait):
		return &Error{Code: codes.DeadlineExceeded, outcome: ErrRefused,
			Message: "timed out behind other writes to the topic"}
	case <-ctx.Done():
		return interrupted(ctx, nil).with(ErrRefused)
	}
}

// commit takes the TTL of the lease that depends on the write, or 0.
func (w *keyWrite) commit(ctx *lazyLimit, ttl time.Duration) (*pb.TxnResponse, *Error) {
	w.slots, w.timeout = w.client.stampSlotsOf(w.request.Txn.Topic), keyAttemptTimeout
	if !w.slots.served.Load() {
		// A tenant's Commit that a failed leader leaves in doubt would rule out the plain Txn.
		w.route.hint = 0
	}
	if at := w.slots.unservedAt.Load(); at != nil && time.Since(*at) < unservedTime {
		w.unstampable = true
		// A caller sees this error only if the context has ended.
		return nil, interrupted(ctx, nil).with(ErrRefused)
	}
	wait := time.Duration(math.MaxInt64)
	if ttl > 0 {
		wait = w.slots.leaseWait(ctx, ttl)
	} else if w.shard != nil {
		// Its call may have no limit, and an owner must be able to write without the controller.
		wait = defaultTimeout / 2
	}
	w.stampBy = time.Now().Add(wait)
	defer func() {
		if w.unstampable && wait > 0 && time.Until(w.stampBy) <= 0 {
			w.slots.shortageAt.Store(new(time.Now()))
		}
	}()
	busy := w.slots.busy
	if w.shard != nil {
		// A partition without a leader holds its writes without a limit, and must not stall others.
		busy = w.shard.busy
	}
	if failure := busy.enter(ctx, wait); failure != nil {
		w.unstampable = true
		return nil, failure
	}
	defer func() { w.slots.release(w.request.Producer); <-busy }()
	return repeat(ctx, w.client, w.attempt)
}

// stamp fills in the topic id and the stamp, if the request lacks them. It leaves half of the time
// for a plain Txn: ids come from the controller, but a partition takes writes without it.
func (w *keyWrite) stamp(ctx context.Context) *Error {
	txn := w.request.Txn
	if topic := w.slots.topic.Load(); txn.TopicId == nil && topic != nil {
		txn.TopicId = &topic.id
	}
	if w.request.Producer == nil {
		w.request.Producer = w.slots.take()
	}
	if txn.TopicId != nil && w.request.Producer != nil {
		return nil
	}
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithTimeout(ctx, min(time.Until(deadline)/2, time.Until(w.stampBy)))
	defer cancel()
	if ctx.Err() != nil {
		return interrupted(ctx, nil)
	}
	if txn.TopicId == nil {
		described, failure := w.client.describeForKeys(ctx, txn.Topic)
		if failure != nil {
			return failure
		}
		txn.TopicId = new(described.TopicId)
		w.slots.topic.Store(newKeyTopic(described.TopicId, described.PartitionCount))
	}
	if w.request.Producer == nil {
		id, _, failure := w.client.initProducer(ctx, &pb.InitProducerRequest{})
		if failure != nil {
			return failure
		}
		w.request.Producer = stampOf(id)
	}
	return nil
}

func (w *keyWrite) attempt(ctx *lazyLimit) (*pb.TxnResponse, *Error, bool) {
	if failure := w.stamp(ctx); failure != nil {
		w.unstampable = true
		return nil, failure.with(ErrRefused), false
	}
	txn := w.request.Txn
	var limit time.Duration
	txn.Timeout, limit = w.client.nodes.attemptTimes(w.route.hint, w.timeout)
	topic := w.slots.topic.Load()
	if topic == nil || topic.id != *txn.TopicId {
		// A lock names its own topic id, for which no write is known.
		topic = newKeyTopic(0, 1)
	}
	if !w.request.Retry {
		// No attempt can lie below this write, so a full producer table can still judge a retry.
		known := topic.lastWrite(txn)
		if w.shard != nil {
			known = w.shard.committedRecord()
		}
		w.request.CommittedOffset, w.request.CommittedEpoch = known.Offset, known.Epoch
	}
	if w.attemptTime != nil {
		// It grows by itself, so the pace must not double it.
		limit, w.route.pace = w.attemptTime(w.attempts), pace{}
	}
	w.attempts++
	answer, failure, again := w.sendOnce(ctx, limit, w.request)
	w.timeout = nextKeyTimeout(w.timeout, txn.Timeout, failure)
	if entries := answer.GetEntries(); len(entries) > 0 {
		topic.noteWrite(entries[0])
		w.slots.served.Store(true)
	}
	switch {
	case failure == nil || failure.Is(errConditionFailed):
		// Both also settle all earlier attempts.
	case w.request.Retry || failure.outcome == ErrUnknown:
		w.request.Retry = true
		return nil, failure.with(ErrUnknown), again && failure.Metadata["final"] != "true"
	case failure.Code == codes.Unimplemented && failure.cause != errNoBatch:
		w.unstampable = true
		w.slots.unservedAt.Store(new(time.Now()))
	case failure.Is(ErrFenced), failure.Reason == "OUT_OF_ORDER_SEQUENCE",
		failure.Reason == "UNKNOWN_PRODUCER":
		w.request.Producer, again = nil, true
	case failure.Is(ErrTopicReplaced) && w.pinnedID == nil:
		w.slots.topic.Store(nil)
		txn.TopicId, again = nil, true
	}
	return answer, failure, again
}

// sendOnce makes one attempt with the Commit or its Txn. A shard's write waits and warns as its
// appends do.
func (w *keyWrite) sendOnce(
	ctx *lazyLimit, limit time.Duration, request proto.Message,
) (_ *pb.TxnResponse, _ *Error, again bool) {
	var a keyAnswer
	if w.alone {
		a = w.client.callAlone(ctx, &w.route, limit, request)
	} else {
		a = w.client.gather(ctx, &w.route, limit, request)
	}
	if a.duplicate && !w.request.Retry {
		// Success would be unsafe: two clones of a machine share an id, and both would win.
		w.request.Producer = nil
		a = keyAnswer{failure: &Error{Code: codes.Unavailable, Reason: "COMMIT_UNKNOWN",
			Message: "the write's stamp was already stored, so a proxy has repeated the call, or " +
				"another writer has this producer id; read the key, and turn off the proxy's retries",
			Metadata: map[string]string{"final": "true"}}}
	}
	answer, failure, again := w.client.judgeWrite(a, w.request.Txn)
	if w.shard != nil && failure != nil {
		again = again || renewable(failure, false, true)
		w.shard.writer.buffer.obstacles.note(w, w.shard.writer.at, failure)
	}
	return answer, failure, again
}

// judgeWrite gives a failure the outcome of this attempt.
func (c *Client) judgeWrite(
	a keyAnswer, request *pb.TxnRequest,
) (_ *pb.TxnResponse, _ *Error, again bool) {
	failure, outcome := a.failure, ErrUnknown
	switch {
	case failure == nil && len(a.txn.GetEntries()) == len(request.Puts)+len(request.Deletes):
		return a.txn, nil, false
	case failure == nil:
		return nil, &Error{Code: codes.Unknown, outcome: ErrUnknown,
			Message: "malformed response: entries are missing"}, false
	case failure.Is(errConditionFailed) && !a.shared:
		failure.cause, outcome = ErrConflict, ErrRefused
	case a.unsent, failure.Metadata["outcome"] == "refused",
		!a.shared && (failure.Code == codes.Unimplemented || failure.Code == codes.InvalidArgument):
		outcome = ErrRefused
	}
	return nil, failure.with(outcome), c.retryable(failure)
}
