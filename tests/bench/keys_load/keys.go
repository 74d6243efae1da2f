package main

// The verbs of the run `keys`. Each gets the numbers that `verbs` names.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"

	quorum "github.com/quorum-log/quorum/client/go"
)

// The most operations in a transaction of either system.
const txnKeys = 128

func (b bench) keys(first, end int) (keys []string) {
	for number := first; number < end; number++ {
		keys = append(keys, b.key(number))
	}
	return keys
}

func (b bench) inBatches(count int, write func(keys []string) error) {
	each((count+txnKeys-1)/txnKeys, 16, func(batch int) {
		check(write(b.keys(batch*txnKeys, min(count, (batch+1)*txnKeys))))
	})
}

func (b bench) fill(n []float64) any {
	b.inBatches(int(n[0]), func(keys []string) error { return b.leader.put(b.ctx, keys...) })
	return figures{}
}

func mustFind(ctx context.Context, node store, key string) error {
	version, err := node.get(ctx, key)
	if err == nil && version == "" {
		check(fmt.Errorf("a Get has not found %s", key))
	}
	return err
}

// loadTable waits for a first read, which may take longer than a call's time limit.
func (b bench) loadTable(node store) {
	b.retry(func(ctx context.Context) error { return mustFind(ctx, node, b.key(0)) })
}

// library returns the calls of the system's Go library. Quorum's gets all nodes, as in a program.
// etcd's gets only the leader, which is its fastest way.
func (b bench) library() (get, put func(key string) error) {
	if _, isEtcd := b.leader.(etcdStore); isEtcd {
		return func(key string) error { return mustFind(b.ctx, b.leader, key) },
			func(key string) error { return b.leader.put(b.ctx, key) }
	}
	kv := openKV(b.ctx, strings.Join(b.addresses, ","), b.topic, os.Getenv("KEYS_LOAD_SECURE"),
		"bench")
	return func(key string) error { return mustGet(b.ctx, kv, key) },
		func(key string) error { return errorOf(kv.Put(b.ctx, key, nextValue(), nil)) }
}

func mustGet(ctx context.Context, kv *quorum.KV, key string) error {
	_, found, err := kv.Get(ctx, key)
	if err == nil && !found {
		return fmt.Errorf("a Get has not found %s", key)
	}
	return err
}

func (b bench) gets(n []float64) any {
	b.loadTable(b.leader)
	get, _ := b.library()
	return closedLoop(int(n[1]), n[2], func() error { return get(b.key(rand.IntN(int(n[0])))) })
}

func (b bench) puts(n []float64) any {
	_, put := b.library()
	return closedLoop(int(n[1]), n[2], func() error { return put(b.key(rand.IntN(int(n[0])))) })
}
