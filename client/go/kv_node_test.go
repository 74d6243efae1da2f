package quorum_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
	"github.com/quorum-log/quorum/client/go/quorumtest"
	"google.golang.org/grpc"
)

func TestKVWithANode(t *testing.T) {
	ctx, client := t.Context(), quorumtest.Start(t).Connect(t)
	config := map[string]string{"cleanup.policy": "compact", "key.partitioner": "murmur2"}
	kv, idle := client.KV("t"), func(context.Context, *quorum.Lock) error { return nil }
	expect(t, kv.Delete(ctx, "k", nil), quorum.ErrRefused, quorum.ErrNotFound)
	check(client.CreateTopic(ctx, "t", &quorum.TopicOptions{Partitions: 3, Config: config}))
	expect(t, kv.Lock(ctx, "no leases", nil, idle), quorum.ErrRefused)
	for _, value := range []string{"", "\x08\x64", "\x08\xc8\x01"} {
		before, _, err := kv.Get(ctx, "\xff")
		check(err)
		unchanged := &quorum.PutOptions{If: quorum.IfVersion(before.Version)}
		written := must(kv.Put(ctx, "\xff", []byte(value), unchanged))
		_, err = kv.Put(ctx, "\xff", nil, unchanged)
		expect(t, err, quorum.ErrRefused, quorum.ErrConflict)
		if written.Value == nil || string(written.Value) != value {
			t.Errorf("the Put of %q has returned %#v", value, written.Value)
		}
		got := must(kv.List(ctx, "\xff"))
		if len(got) != 1 || string(got[0].Value) != value || got[0].Version != written.Version {
			t.Errorf("got %+v, want %q", got, value)
		}
	}

	// The KV follows its topic's name.
	config["key.leases"] = "true"
	check(client.DeleteTopic(ctx, "t"))
	check(client.CreateTopic(ctx, "t", &quorum.TopicOptions{Config: config}))
	must(kv.Put(ctx, "k", nil, nil))
	expect(t, kv.Lock(ctx, "lock", nil, func(_ context.Context, lock *quorum.Lock) error {
		expect(t, kv.Lock(ctx, "lock", &quorum.LockOptions{NoWait: true}, idle), quorum.ErrConflict)
		_, err := lock.Txn(ctx, quorum.Txn{
			Conditions: []quorum.Condition{{Key: "k", IfAbsent: true}}, Deletes: []string{"k"}})
		expect(t, err, quorum.ErrConflict)
		check(kv.Delete(ctx, "lock", nil))
		_, err = lock.Txn(ctx, quorum.Txn{Deletes: []string{"k"}})
		expect(t, err, quorum.ErrRefused, quorum.ErrLost)
		if errors.Is(err, quorum.ErrConflict) {
			t.Error("a loop that repeats conflicts would never end")
		}
		return nil
	}), quorum.ErrLost)
}

func TestClientsTakeTurnsWithALock(t *testing.T) {
	ctx, node := t.Context(), quorumtest.Start(t)
	client := node.Connect(t)
	config := map[string]string{
		"cleanup.policy": "compact", "key.partitioner": "murmur2", "key.leases": "true"}
	check(client.CreateTopic(ctx, "t", &quorum.TopicOptions{Config: config}))
	kv, idle := client.KV("t"), func(context.Context, *quorum.Lock) error { return nil }
	var inside atomic.Bool
	var last atomic.Pointer[quorum.Token]
	work := func(_ context.Context, lock *quorum.Lock) error {
		if before := last.Swap(new(lock.Token())); inside.Swap(true) ||
			before != nil && before.Compare(lock.Token()) >= 0 {
			t.Errorf("%v overlaps with, or follows, %v", lock.Token(), before)
		}
		defer inside.Store(false)
		if entry, _, err := kv.Get(ctx, "k"); !strings.HasSuffix(string(entry.Value), "-a_b") {
			t.Errorf("got %q and %v", entry.Value, err)
		}
		return nil
	}
	var holders sync.WaitGroup
	for _, own := range []*quorum.KV{kv, kv, node.Connect(t).KV("t"), node.Connect(t).KV("t")} {
		holders.Go(func() {
			for range 5 {
				check(own.Lock(ctx, "k", &quorum.LockOptions{Holder: "a b"}, work))
			}
		})
	}
	holders.Wait()
	noWait := &quorum.LockOptions{NoWait: true}
	check(kv.Lock(ctx, "k", noWait, func(context.Context, *quorum.Lock) error {
		const limit = 700 * time.Millisecond
		expect(t, kv.Lock(ctx, "k", &quorum.LockOptions{WaitMax: limit}, idle),
			quorum.ErrRefused, quorum.ErrConflict)
		short, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		expect(t, kv.Lock(short, "k", nil, idle), quorum.ErrRefused, context.DeadlineExceeded)
		return nil
	}))
	if _, found, err := kv.Get(ctx, "k"); found || err != nil {
		t.Errorf("the key is left, or %v", err)
	}
}

func TestConcurrentCallsOfKeysWithANode(t *testing.T) {
	var batches atomic.Int32
	ctx, client := t.Context(), quorumtest.Start(t).Connect(t, grpc.WithChainStreamInterceptor(func(
		ctx context.Context, kind *grpc.StreamDesc, to *grpc.ClientConn, method string,
		open grpc.Streamer, options ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		batches.Add(1)
		return open(ctx, kind, to, method, options...)
	}))
	config := map[string]string{"cleanup.policy": "compact", "key.partitioner": "murmur2"}
	check(client.CreateTopic(ctx, "t", &quorum.TopicOptions{Partitions: 3, Config: config}))
	kv, keys := client.KV("t"), []string{"absent"}
	var writers sync.WaitGroup
	for i := range 300 {
		key, create := fmt.Sprint("k\xff", i), &quorum.PutOptions{If: quorum.IfAbsent()}
		keys = append(keys, key, key)
		writers.Go(func() {
			must(kv.Put(ctx, key, []byte(key), create))
			_, err := kv.Put(ctx, key, nil, create)
			expect(t, err, quorum.ErrRefused, quorum.ErrConflict)
			_, _, err = client.KV("missing").Get(ctx, key)
			expect(t, err, quorum.ErrNotFound)
		})
	}
	writers.Wait()
	entries := must(kv.GetMany(ctx, keys))
	if first := entries[0]; first.Value != nil || first.Version != quorum.VersionAbsent {
		t.Errorf("got %+v", first)
	}
	for i, key := range keys {
		if entries[i].Key != key || i > 0 && string(entries[i].Value) != key {
			t.Errorf("got %+v, want %q", entries[i], key)
		}
	}
	_, err := client.KV("missing").GetMany(ctx, keys)
	expect(t, err, quorum.ErrNotFound)
	if len(must(kv.GetMany(ctx, nil))) != 0 || batches.Load() == 0 {
		t.Errorf("got entries without a key, or %d batches", batches.Load())
	}
}

func TestAnEmptyConditionMeansThatTheKeyIsAbsent(t *testing.T) {
	ctx, client := t.Context(), quorumtest.Start(t).Connect(t)
	check(client.CreateTopic(ctx, "t", &quorum.TopicOptions{Config: compacted}))
	kv := client.KV("t")
	var unseen quorum.KeyEntry
	for _, absent := range []quorum.Precondition{
		quorum.IfVersion(unseen.Version), quorum.IfValue(unseen.Value), quorum.IfAbsent(),
	} {
		must(kv.Put(ctx, "k", []byte("rival"), &quorum.PutOptions{If: absent}))
		_, err := kv.Put(ctx, "k", []byte("late"), &quorum.PutOptions{If: absent})
		expect(t, err, quorum.ErrConflict)
		expect(t, kv.Delete(ctx, "k", &quorum.DeleteOptions{If: absent}), quorum.ErrConflict)
		check(kv.Delete(ctx, "k", &quorum.DeleteOptions{If: quorum.IfValue([]byte("rival"))}))
	}
	create := quorum.Txn{Conditions: []quorum.Condition{{Key: "k", IfVersion: unseen.Version}},
		Puts: []quorum.Put{{Key: "k"}}}
	must(kv.Txn(ctx, create))
	_, err := kv.Txn(ctx, create)
	expect(t, err, quorum.ErrConflict)
	must(kv.Put(ctx, "k", nil, &quorum.PutOptions{}))
	// An empty value is not an absent one.
	_, err = kv.Put(ctx, "other", nil, &quorum.PutOptions{If: quorum.IfValue([]byte{})})
	expect(t, err, quorum.ErrRefused)
}
