package adapter

import (
	"context"
	"iter"
	"maps"
	"slices"

	"github.com/kvtools/valkeyrie/store"
	quorum "github.com/quorum-log/quorum/client/go"
)

type rows = map[string]quorum.KeyEntry

// Watch sends the key's value, and then each new one. valkeyrie has no event for a deletion.
func (s *Store) Watch(
	ctx context.Context, key string, _ *store.ReadOptions,
) (<-chan *store.KVPair, error) {
	return publish(ctx, s.kv.WatchKey(ctx, key), func(r rows) (*store.KVPair, bool) {
		return pairOf(r[key]), len(r) > 0
	})
}

// WatchTree sends all children at the start, and after each change.
func (s *Store) WatchTree(
	ctx context.Context, directory string, _ *store.ReadOptions,
) (<-chan []*store.KVPair, error) {
	return publish(ctx, s.kv.Watch(ctx, prefixOf(directory)), func(r rows) ([]*store.KVPair, bool) {
		return append([]*store.KVPair{}, pairsOf(slices.Collect(maps.Values(r)))...), true
	})
}

// publish returns after the first step, so that no later write is taken for the initial state.
func publish[Event any](
	ctx context.Context, steps iter.Seq2[quorum.Changes, error], eventOf func(rows) (Event, bool),
) (<-chan Event, error) {
	next, stop := iter.Pull2(steps)
	changes, first, _ := next()
	events := make(chan Event)
	go func() {
		defer close(events)
		defer stop()
		for err := first; err == nil; changes, err, _ = next() {
			if event, due := eventOf(changes.Rows); due {
				select {
				case events <- event:
				case <-ctx.Done():
				}
			}
		}
	}()
	return events, first
}
