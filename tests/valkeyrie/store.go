// Package adapter implements valkeyrie's Store on the library's KV, so that valkeyrie's test suites
// can judge that API.
package adapter

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/kvtools/valkeyrie/store"
	quorum "github.com/quorum-log/quorum/client/go"
)

const txnWritesMax = 128

// Store keeps its keys in a topic with leases. A lock fences a second key, so the topic must have
// one partition. A pair's LastIndex is the offset of its record. All reads are linearizable.
type Store struct {
	client *quorum.Client
	kv     *quorum.KV
}

// New connects to the nodes "HOST:PORT,HOST:PORT".
func New(ctx context.Context, nodes, topic string) (*Store, error) {
	client, err := quorum.Connect(ctx, nodes)
	if err != nil {
		return nil, err
	}
	return &Store{client, client.KV(topic)}, nil
}

func (s *Store) Close() error { return s.client.Close() }

func (s *Store) Get(ctx context.Context, key string, _ *store.ReadOptions) (*store.KVPair, error) {
	entry, err := s.get(ctx, key)
	if err != nil {
		return nil, err
	}
	return pairOf(entry), nil
}

func (s *Store) get(ctx context.Context, key string) (quorum.KeyEntry, error) {
	entry, found, err := s.kv.Get(ctx, key)
	if err == nil && !found {
		err = store.ErrKeyNotFound
	}
	return entry, err
}

func (s *Store) Exists(ctx context.Context, key string, _ *store.ReadOptions) (bool, error) {
	_, found, err := s.kv.Get(ctx, key)
	return found, err
}

func (s *Store) Put(ctx context.Context, key string, value []byte, opts *store.WriteOptions) error {
	_, err := s.put(ctx, key, value, quorum.Precondition{}, opts)
	return err
}

func (s *Store) put(
	ctx context.Context, key string, value []byte, condition quorum.Precondition,
	opts *store.WriteOptions,
) (quorum.KeyEntry, error) {
	if opts = cmp.Or(opts, &store.WriteOptions{}); opts.KeepAlive {
		return quorum.KeyEntry{}, store.ErrCallNotSupported
	}
	return s.kv.Put(ctx, key, value, &quorum.PutOptions{If: condition, TTL: opts.TTL})
}

func (s *Store) Delete(ctx context.Context, key string) error { return s.kv.Delete(ctx, key, nil) }

func (s *Store) AtomicPut(
	ctx context.Context, key string, value []byte, previous *store.KVPair, opts *store.WriteOptions,
) (_ bool, _ *store.KVPair, err error) {
	version, conflict := quorum.VersionAbsent, store.ErrKeyExists
	if previous != nil {
		conflict = store.ErrKeyModified
		if version, err = s.versionOf(ctx, key, previous); err != nil {
			return false, nil, err
		}
	}
	entry, err := s.put(ctx, key, value, quorum.IfVersion(version), opts)
	if errors.Is(err, quorum.ErrConflict) {
		return false, nil, conflict
	} else if err != nil {
		return false, nil, err
	}
	entry.Value = value
	return true, pairOf(entry), nil
}

func (s *Store) AtomicDelete(
	ctx context.Context, key string, previous *store.KVPair,
) (bool, error) {
	if previous == nil {
		return false, store.ErrPreviousNotSpecified
	}
	version, err := s.versionOf(ctx, key, previous)
	if err != nil {
		return false, err
	}
	err = s.kv.Delete(ctx, key, &quorum.DeleteOptions{If: quorum.IfVersion(version)})
	if errors.Is(err, quorum.ErrConflict) {
		return false, store.ErrKeyModified
	}
	return err == nil, err
}

// versionOf reads the key again, because a KVPair has no room for an opaque version.
func (s *Store) versionOf(ctx context.Context, key string, pair *store.KVPair) (string, error) {
	entry, err := s.get(ctx, key)
	if err == nil && uint64(entry.Token.Offset) != pair.LastIndex {
		return "", store.ErrKeyModified
	}
	return entry.Version, err
}

func (s *Store) List(
	ctx context.Context, directory string, _ *store.ReadOptions,
) ([]*store.KVPair, error) {
	entries, err := s.kv.List(ctx, prefixOf(directory))
	pairs := pairsOf(entries)
	if err == nil && len(pairs) == 0 {
		// A key without children is an empty directory.
		_, err = s.get(ctx, strings.TrimSuffix(directory, "/"))
	}
	return pairs, err
}

// DeleteTree is atomic only up to the size of a Txn.
func (s *Store) DeleteTree(ctx context.Context, directory string) error {
	entries, err := s.kv.List(ctx, prefixOf(directory))
	for chunk := range slices.Chunk(pairsOf(entries), txnWritesMax) {
		var txn quorum.Txn
		for _, pair := range chunk {
			txn.Deletes = append(txn.Deletes, pair.Key)
		}
		if _, err := s.kv.Txn(ctx, txn); err != nil {
			return err
		}
	}
	return err
}

func prefixOf(directory string) string { return strings.TrimSuffix(directory, "/") + "/" }

func pairOf(entry quorum.KeyEntry) *store.KVPair {
	return &store.KVPair{Key: entry.Key, Value: entry.Value, LastIndex: uint64(entry.Token.Offset)}
}

// pairsOf sorts the entries, and leaves the locks out.
func pairsOf(entries []quorum.KeyEntry) []*store.KVPair {
	var pairs []*store.KVPair
	for _, entry := range entries {
		if !strings.HasSuffix(entry.Key, lockSuffix) {
			pairs = append(pairs, pairOf(entry))
		}
	}
	slices.SortFunc(pairs, func(a, b *store.KVPair) int { return strings.Compare(a.Key, b.Key) })
	return pairs
}
