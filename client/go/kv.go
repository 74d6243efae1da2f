package quorum

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"
)

// KV reads, writes, watches and locks the keys of a compacted topic (docs/keys.md). Its calls go on
// when a node fails. Keys and values may be any bytes. Any goroutine may use it.
//
// A write commits at most once. Its failure is [ErrRefused] or [ErrUnknown], and a false condition
// is also [ErrConflict]. A client has at most 256 concurrent stamped writes in a topic, and further
// ones wait.
//
// Concurrent calls of a client share calls of KeyService.Batch, and wait up to a millisecond for
// that. Each keeps its own context and outcome. Interceptors then see one stream, without the
// values of the callers' contexts. A call whose context has outgoing gRPC metadata goes alone.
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
	limited, c := kv.client.limitLazily(ctx), kv.client
	defer limited.release()
	limit := keyAttemptTimeout
	answer, failure := repeat(limited, c, func(ctx *lazyLimit) (*pb.GetKeyResponse, *Error, bool) {
		var wait time.Duration
		request.Timeout, wait = c.nodes.attemptTimes(w.hint, limit)
		a := c.gather(ctx, &w, wait, request)
		limit = nextKeyTimeout(limit, request.Timeout, a.failure)
		return a.get, a.failure, a.failure != nil && c.retryable(a.failure)
	})
	if failure != nil {
		return KeyEntry{}, false, failure.during("get a key of " + kv.topic)
	}
	if answer.Entry == nil {
		return KeyEntry{Key: key, Version: VersionAbsent}, false, nil
	}
	return keyEntryOf(answer.Entry), true, nil
}

// GetMany returns the entries of any number of keys, in their order. An absent key has a nil value
// and [VersionAbsent]. Each entry comes from a [KV.Get] of its own, so they are not one snapshot,
// and without a deadline each gets 30 seconds. GetMany fails if one of them fails.
func (kv *KV) GetMany(ctx context.Context, keys []string) ([]KeyEntry, error) {
	entries := make([]KeyEntry, len(keys))
	var taken atomic.Int64
	getters, ctx := errgroup.WithContext(ctx)
	for range min(len(keys), openCallsMax*batchOperationsMax) {
		getters.Go(func() (err error) {
			for i := taken.Add(1) - 1; i < int64(len(keys)) && err == nil; i = taken.Add(1) - 1 {
				entries[i], _, err = kv.Get(ctx, keys[i])
			}
			return err
		})
	}
	if err := getters.Wait(); err != nil {
		return nil, err
	}
	return entries, nil
}

// List returns all entries with a prefix, sorted by key. They are not one snapshot, but a key that
// exists throughout the call appears exactly once. Without a deadline, each page gets 30 seconds.
func (kv *KV) List(ctx context.Context, prefix string) ([]KeyEntry, error) {
	request := &pb.ListRequest{ClusterId: kv.client.clusterID, Topic: kv.topic, Binary: true,
		Partition: kv.options.Partition, StaleOk: kv.options.StaleOK,
		PrefixKind: &pb.ListRequest_BinaryPrefix{BinaryPrefix: []byte(prefix)}}
	var pages [][]KeyEntry
	codec := &listCodec{}
	for more := true; more; more = request.PageToken != "" {
		page, failure := kv.client.listPage(ctx, request, codec)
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

// listPage leaves the page's entries in the codec.
func (c *Client) listPage(
	ctx context.Context, request *pb.ListRequest, codec *listCodec,
) (*pb.ListResponse, *Error) {
	var w routeOptions
	limit := keyAttemptTimeout
	return retryLoop(ctx, c, func(ctx context.Context) (*pb.ListResponse, *Error, bool) {
		request.Timeout = durationpb.New(limit)
		page, failure, again := invokeOnce(
			ctx, c, &w, limit+answerGrace, c.keys.List, request, grpc.ForceCodecV2(codec))
		limit = nextKeyTimeout(limit, request.Timeout, failure)
		return page, failure, again
	})
}
