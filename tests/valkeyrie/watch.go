package adapter

import (
	"context"
	"maps"
	"slices"

	"github.com/kvtools/valkeyrie/store"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

// mirror follows the three rules of Watch.
type mirror struct {
	keys    pb.KeyServiceClient
	request *pb.WatchRequest
	stream  pb.KeyService_WatchClient
	entries map[string]*pb.KeyEntry
	synced  bool
}

func (s *Store) mirror(request *pb.WatchRequest) *mirror {
	request.Topic = s.topic
	return &mirror{keys: s.keys, request: request, entries: map[string]*pb.KeyEntry{}}
}

func (s *Store) mirrorKey(key string) *mirror {
	return s.mirror(&pb.WatchRequest{Keys: &pb.WatchRequest_Key{Key: key}})
}

// next waits until the map can be trusted, and returns the changes since the call before. After a
// reset these are all entries. Each call must have the same context.
func (m *mirror) next(ctx context.Context) ([]*pb.KeyEntry, error) {
	var changes []*pb.KeyEntry
	for wasReset := false; ; {
		message, err := m.receive(ctx)
		if err != nil {
			return nil, err
		}
		if message.Reset_ {
			clear(m.entries)
			m.synced, wasReset = false, true
		}
		for _, entry := range message.Entries {
			if m.entries[entry.GetKey()] = entry; entry.Deleted {
				delete(m.entries, entry.GetKey())
			}
		}
		changes = append(changes, message.Entries...)
		m.synced = m.synced || message.Synced
		m.request.ResumeToken = message.ResumeToken
		if m.synced && wasReset {
			return slices.Collect(maps.Values(m.entries)), nil
		} else if m.synced && len(changes) > 0 {
			return changes, nil
		}
	}
}

func (m *mirror) receive(ctx context.Context) (message *pb.WatchResponse, err error) {
	for {
		if m.stream == nil {
			m.stream, err = m.keys.Watch(ctx, m.request)
		}
		if m.stream != nil {
			message, err = m.stream.Recv()
		}
		if !isOutage(err) || !pause(ctx) {
			return message, err
		}
		m.stream, m.synced = nil, false
	}
}

// Watch sends the key's value, and then each new one. valkeyrie has no event for a deletion.
func (s *Store) Watch(
	ctx context.Context, key string, _ *store.ReadOptions,
) (<-chan *store.KVPair, error) {
	return publish(ctx, s.mirrorKey(key), func(changes []*pb.KeyEntry) (pairs []*store.KVPair) {
		for _, entry := range changes {
			if !entry.Deleted {
				pairs = append(pairs, pairOf(entry))
			}
		}
		return pairs
	})
}

// WatchTree sends all children at the start, and after each change.
func (s *Store) WatchTree(
	ctx context.Context, directory string, _ *store.ReadOptions,
) (<-chan []*store.KVPair, error) {
	m := s.mirror(&pb.WatchRequest{Keys: &pb.WatchRequest_Prefix{Prefix: prefixOf(directory)}})
	return publish(ctx, m, func([]*pb.KeyEntry) [][]*store.KVPair {
		pairs := []*store.KVPair{}
		for _, key := range slices.Sorted(maps.Keys(m.entries)) {
			if !isLock(m.entries[key]) {
				pairs = append(pairs, pairOf(m.entries[key]))
			}
		}
		return [][]*store.KVPair{pairs}
	})
}

// publish returns once the mirror is synced, so each later write makes an event of its own.
func publish[Event any](
	ctx context.Context, m *mirror, eventsOf func(changes []*pb.KeyEntry) []Event,
) (<-chan Event, error) {
	changes, err := m.next(ctx)
	if err != nil {
		return nil, err
	}
	events := make(chan Event)
	go func() {
		defer close(events)
		for err := error(nil); err == nil; changes, err = m.next(ctx) {
			for _, event := range eventsOf(changes) {
				select {
				case events <- event:
				case <-ctx.Done():
					return
				}
			}
		}
	}()
	return events, nil
}
