package quorum

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
)

// A frozen node is noticed a second after a missing heartbeat.
const watchHeartbeat = 2 * time.Second

// Changes is one step of a watch.
type Changes struct {
	// Rows has all watched keys. It is valid until the next step, and must not be changed. Renewals
	// of a TTL make no step, so the version of such a key may be old.
	Rows map[string]KeyEntry
	// Keys are those that were written since the last step, in order. Rows lacks the deleted ones.
	Keys []string
}

// Watch returns the keys with a prefix, and again after changes. The first step covers every write
// that was acknowledged before the loop, and comes even if there is no key. No step shows a part of
// a Txn or of a reload, but a slow or disconnected loop may skip states. It goes on when nodes
// fail, until the context ends. An error is the last value of the loop.
func (kv *KV) Watch(ctx context.Context, prefix string) iter.Seq2[Changes, error] {
	return kv.watch(ctx,
		&pb.WatchRequest{Keys: &pb.WatchRequest_BinaryPrefix{BinaryPrefix: []byte(prefix)}})
}

// WatchKey is [KV.Watch] for one key.
func (kv *KV) WatchKey(ctx context.Context, key string) iter.Seq2[Changes, error] {
	return kv.watch(ctx, &pb.WatchRequest{Keys: &pb.WatchRequest_BinaryKey{BinaryKey: []byte(key)}})
}

func (kv *KV) watch(ctx context.Context, request *pb.WatchRequest) iter.Seq2[Changes, error] {
	request.ClusterId, request.Topic, request.Binary = kv.client.clusterID, kv.topic, true
	request.Partition, request.ProgressInterval = kv.options.Partition, durationpb.New(watchHeartbeat)
	return func(yield func(Changes, error) bool) {
		ctx, release := kv.client.bind(ctx)
		defer release()
		w := &keyWatch{client: kv.client, request: proto.CloneOf(request), yield: yield,
			mirror: mirror{bytesMax: cmp.Or(kv.options.BytesMax, defaultRowBytesMax),
				rows: map[string]KeyEntry{}, written: map[string]bool{}}}
		failure := checkNotNegative("KVOptions.BytesMax", kv.options.BytesMax)
		if failure == nil {
			failure = w.follow(ctx)
		}
		if failure.cause != errLeft {
			yield(Changes{}, failure.during("watch the keys of "+kv.topic))
		}
	}
}

// keyWatch feeds a mirror from one stream after the other.
type keyWatch struct {
	client  *Client
	request *pb.WatchRequest
	route   routeOptions
	mirror  mirror
	yield   func(Changes, error) bool
	// Whether the newest stream has reached `synced`.
	heard bool
}

func (w *keyWatch) follow(ctx context.Context) *Error {
	var last *Error
	for failures, worked := 0, false; ; failures++ {
		r := w.client.nodes.route(ctx, w.route)
		failure := w.read(r)
		w.route.avoid, _ = r.taken()
		w.route.pace.note(r, failure)
		if w.route.pace.transfer = false; w.heard {
			failures, last, worked = 0, nil, true
		}
		switch {
		case failure.cause != nil:
			return failure
		case ctx.Err() != nil:
			return interrupted(ctx, last)
		case !w.client.retryable(failure) && !renewable(failure, w.heard, worked):
			return failure
		}
		last = failure.during("watch the keys of " + w.request.Topic)
		if !w.client.backOff(ctx, failures, last) {
			return interrupted(ctx, last)
		}
	}
}

func (w *keyWatch) read(r *route) *Error {
	defer r.close()
	w.heard = false
	r.require(0, 2*watchHeartbeat)
	stream, err := w.client.keys.Watch(r.ctx, proto.CloneOf(w.request))
	for synced := false; err == nil; r.require(watchHeartbeat, 2*watchHeartbeat) {
		var message *pb.WatchResponse
		if message, err = stream.Recv(); err != nil {
			break
		}
		// The body of the loop may take any time.
		r.heard()
		synced = message.Synced || synced && !message.Reset_
		w.heard, w.request.ResumeToken = w.heard || synced, message.ResumeToken
		w.route.pace.read(!synced)
		r.setPace(w.route.pace)
		if failure := w.mirror.apply(message); failure != nil {
			return failure
		}
		if !synced {
			continue
		}
		if changes, due := w.mirror.step(); due && !w.yield(changes, nil) {
			return &Error{cause: errLeft}
		}
	}
	if err == io.EOF {
		err = status.Error(codes.Unavailable, "the node closed the stream")
	}
	return errorOf(r.statusOf(err))
}

// mirror turns the messages of a watch into steps.
type mirror struct {
	rows            map[string]KeyEntry
	bytes, bytesMax int64
	// The rows of the last step; nil before the first. It is the same map as rows, until a reset.
	shown    map[string]KeyEntry
	wasReset bool
	// The keys that were written since the last step, unless there was a reset.
	written map[string]bool
}

func (m *mirror) apply(message *pb.WatchResponse) *Error {
	if message.Reset_ {
		m.rows, m.bytes, m.wasReset = map[string]KeyEntry{}, 0, true
	}
	for _, change := range message.Entries {
		entry := keyEntryOf(change)
		old, existed := m.rows[entry.Key]
		m.bytes += bytesOfRow(entry.Key, entry.Value) - bytesOfRow(entry.Key, old.Value)
		if change.Deleted {
			delete(m.rows, entry.Key)
		} else {
			m.rows[entry.Key] = entry
		}
		if !m.wasReset && (existed || !change.Deleted) && !isSameOrRenewed(old, entry) {
			m.written[entry.Key] = true
		}
	}
	if m.bytes > m.bytesMax {
		return &Error{Code: codes.ResourceExhausted, cause: ErrTableFull, Message: fmt.Sprintf(
			"the keys need more than %d bytes; raise KVOptions.BytesMax", m.bytesMax)}
	}
	return nil
}

// step also reports whether there is something to show.
func (m *mirror) step() (_ Changes, due bool) {
	if m.wasReset {
		for _, rows := range []map[string]KeyEntry{m.shown, m.rows} {
			for key := range rows {
				if !isSameOrRenewed(m.shown[key], m.rows[key]) {
					m.written[key] = true
				}
			}
		}
	}
	changes := Changes{m.rows, slices.Sorted(maps.Keys(m.written))}
	due = m.shown == nil || len(changes.Keys) > 0
	m.shown, m.wasReset, m.written = m.rows, false, map[string]bool{}
	return changes, due
}

func isSameOrRenewed(old, entry KeyEntry) bool {
	return (old.Version == entry.Version || old.TTL > 0 && old.TTL == entry.TTL) &&
		bytes.Equal(old.Value, entry.Value)
}
