package quorum

import (
	"context"
	"slices"
	"strings"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"
)

// KV reads, writes, watches and locks the keys of a compacted topic (docs/keys.md). Its calls go on
// when a node fails. Keys and values may be any bytes. Any goroutine may use it.
//
// A write commits at most once. Its failure is [ErrRefused] or [ErrUnknown], and a false condition
// is also [ErrConflict]. A client has at most 64 concurrent stamped writes in a topic, and further
// ones wait.
type KV struct {
	client  *Client
	topic   string
	options KVOptions
}

// KVOptions are the options of [Client.KVWith].
type KVOptions struct {
	// Partition confines all calls to one partition. A topic needs it if it has several and no
	// key.partitioner.
	Partition *uint32
	// StaleOK lets a replica answer Get and List without asking the leader.
	StaleOK bool
	// BytesMax limits the rows of each watch, like [TableOptions.BytesMax].
	BytesMax int64
}

// VersionAbsent is the version of a key without a value. As a condition, it means that the key is
// absent, and so does an empty version.
const VersionAbsent = "(absent)"

// KeyEntry is the last write of a key.
type KeyEntry struct {
	Key string
	// Value is nil for an absent key.
	Value []byte
	// Version names the write, for [IfVersion]. It is opaque.
	Version string
	// TTL is that of the write, not the time that is left. It is 0 for a permanent key.
	TTL       time.Duration
	Partition uint32
	// Token is the position of the write in its partition.
	Token Token
}

// keyEntryOf takes the key and the value as text or as bytes.
func keyEntryOf(m *pb.KeyEntry) KeyEntry {
	e := KeyEntry{Key: m.GetKey() + string(m.GetBinaryKey()), Value: m.GetBinaryValue(),
		Version: m.Version, TTL: m.Ttl.AsDuration(), Partition: m.GetPartition(),
		Token: Token{m.GetLeaderEpoch(), m.GetOffset()}}
	if m.Deleted {
		e.Version = VersionAbsent
	} else if m.ValueKind != nil && e.Value == nil {
		e.Value = []byte(m.GetValue())
	}
	return e
}

// KV returns the keys of a topic. It makes no call, and the result needs no Close.
func (c *Client) KV(topic string) *KV { return c.KVWith(topic, nil) }

// KVWith is [Client.KV] with options, which may be nil.
func (c *Client) KVWith(topic string, options *KVOptions) *KV {
	return &KV{client: c, topic: topic, options: orZero(options)}
}

// Get returns the entry of a key, and whether the key has a value. The result covers every write
// that was acknowledged before the call.
func (kv *KV) Get(ctx context.Context, key string) (entry KeyEntry, found bool, err error) {
	request := &pb.GetKeyRequest{ClusterId: kv.client.clusterID, Topic: kv.topic, Binary: true,
		Partition: kv.options.Partition, StaleOk: kv.options.StaleOK,
		KeyKind: &pb.GetKeyRequest_BinaryKey{BinaryKey: []byte(key)}}
	var w routeOptions
	if !kv.options.StaleOK {
		w.hint = kv.leaderHint(request.GetBinaryKey())
	}
	answer, failure := readKeys(ctx, kv.client, w, kv.client.keys.Get, request, &request.Timeout)
	if failure != nil {
		return KeyEntry{}, false, failure.during("get a key of " + kv.topic)
	}
	if answer.Entry == nil {
		return KeyEntry{Key: key, Version: VersionAbsent}, false, nil
	}
	return keyEntryOf(answer.Entry), true, nil
}

// List returns all entries with a prefix, sorted by key. They are not one snapshot, but a key that
// exists throughout the call appears exactly once. Without a deadline, each page gets 30 seconds.
func (kv *KV) List(ctx context.Context, prefix string) ([]KeyEntry, error) {
	request := &pb.ListRequest{ClusterId: kv.client.clusterID, Topic: kv.topic, Binary: true,
		Partition: kv.options.Partition, StaleOk: kv.options.StaleOK,
		PrefixKind: &pb.ListRequest_BinaryPrefix{BinaryPrefix: []byte(prefix)}}
	var pages [][]KeyEntry
	codec := &listCodec{}
	list := func(
		ctx context.Context, request *pb.ListRequest, options ...grpc.CallOption,
	) (*pb.ListResponse, error) {
		return kv.client.keys.List(ctx, request, append(options, grpc.ForceCodecV2(codec))...)
	}
	for more := true; more; more = request.PageToken != "" {
		page, failure := readKeys(ctx, kv.client, routeOptions{}, list, request, &request.Timeout)
		if failure != nil {
			return nil, failure.during("list the keys of " + kv.topic)
		}
		pages = append(pages, codec.entries)
		request.PageToken, request.TopicId = page.NextPageToken, page.TopicId
	}
	entries := slices.Concat(pages...)
	slices.SortFunc(entries, func(a, b KeyEntry) int { return strings.Compare(a.Key, b.Key) })
	return entries, nil
}

// The first attempt is short, so that a node that is cut off from its peers costs little.
const keyAttemptTimeout = 2 * time.Second

// nextKeyTimeout doubles a timeout that has expired at a node, so that slow work can finish.
// A hinted attempt has sent less than the usual one.
func nextKeyTimeout(usual time.Duration, sent *durationpb.Duration, failure *Error) time.Duration {
	if failure != nil && failure.Code == codes.DeadlineExceeded && failure.Reason != "" {
		return max(usual, min(2*sent.AsDuration(), transferTimeout))
	}
	return usual
}

// readKeys repeats a read. It sets the request's field `timeout` for each attempt.
func readKeys[Request, Answer any](
	ctx context.Context, c *Client, w routeOptions,
	call func(context.Context, *Request, ...grpc.CallOption) (*Answer, error), request *Request,
	timeout **durationpb.Duration,
) (*Answer, *Error) {
	limit := keyAttemptTimeout
	return retryLoop(ctx, c, func(ctx context.Context) (*Answer, *Error, bool) {
		var wait time.Duration
		*timeout, wait = c.nodes.attemptTimes(w.hint, limit)
		answer, failure, again := invokeOnce(ctx, c, &w, wait, call, request)
		limit = nextKeyTimeout(limit, *timeout, failure)
		return answer, failure, again
	})
}
