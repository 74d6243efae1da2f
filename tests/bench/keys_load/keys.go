package main

// The verbs of the run `keys`. Each gets the numbers that `verbs` names.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
)

const (
	// The most operations in a transaction of either system.
	txnKeys = 128
	// A prefix without the last two digits of a key has so many keys.
	listedKeys = 100
)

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

func (b bench) lists(n []float64) any {
	b.loadTable(b.leader)
	return closedLoop(1, n[1], func() error {
		key := b.key(rand.IntN(int(n[0])/listedKeys) * listedKeys)
		count, err := b.leader.list(b.ctx, key[:len(key)-2])
		if err == nil && count != listedKeys {
			return fmt.Errorf("a List from %s has %d keys, not %d", key, count, listedKeys)
		}
		return err
	})
}

// updates gives each caller a key, whose version it knows from its last write.
func (b bench) updates(n []float64) any {
	type entry struct{ key, version string }
	callers, prefix := int(n[0]), b.newPrefix()
	idle := make(chan entry, callers)
	for i := range callers {
		key := fmt.Sprint(prefix, i)
		check(b.leader.put(b.ctx, key))
		idle <- entry{key, must(b.leader.get(b.ctx, key))}
	}
	return closedLoop(callers, n[1], func() (err error) {
		own := <-idle
		own.version, err = b.leader.putIf(b.ctx, own.key, own.version)
		idle <- own
		return err
	})
}

// contend counts only the updates that succeed. Each attempt reads the key first.
func (b bench) contend(n []float64) any {
	key := b.newPrefix()
	check(b.leader.put(b.ctx, key))
	return closedLoop(int(n[0]), n[1], func() error {
		for {
			_, err := b.leader.putIf(b.ctx, key, must(b.leader.get(b.ctx, key)))
			if !errors.Is(err, errCondition) {
				return err
			}
		}
	})
}

// failover measures the time from the kill of the leader to the first read at another node.
func (b bench) failover(n []float64) any {
	reader := b.nodes[int(n[1])-1]
	// This opens the connection, and reads no key.
	must(reader.leads(b.ctx))
	began := time.Now()
	check(syscall.Kill(int(n[0]), syscall.SIGKILL))
	b.loadTable(reader)
	return figures{"ms": time.Since(began).Seconds() * 1000}
}
