package main

// The verbs of the run `keys`. Each gets the numbers that `verbs` names.

import (
	"cmp"
	"context"
	"fmt"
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

func mustGet(ctx context.Context, kv *quorum.KV, key string) error {
	_, found, err := kv.Get(ctx, key)
	if err == nil && !found {
		return fmt.Errorf("a Get has not found %s", key)
	}
	return err
}

// A caller fails a Get that does not find its key.
type caller interface {
	get(key string) error
	put(key string) error
}

type bareCaller struct {
	ctx  context.Context
	node store
}

func (c bareCaller) get(key string) error { return mustFind(c.ctx, c.node, key) }
func (c bareCaller) put(key string) error { return c.node.put(c.ctx, key) }

type kvCaller struct {
	ctx context.Context
	kv  *quorum.KV
}

func (c kvCaller) get(key string) error { return mustGet(c.ctx, c.kv, key) }
func (c kvCaller) put(key string) error { return errorOf(c.kv.Put(c.ctx, key, nextValue(), nil)) }

var calledAddress = os.Getenv("KEYS_LOAD_AT")

func (b bench) called() store {
	if calledAddress == "" {
		return b.leader
	}
	return b.connect(calledAddress, b.topic, 0)
}

func (b bench) bare() caller { return bareCaller{b.ctx, b.called()} }

// library returns the system's Go library. By default, Quorum's gets all nodes, as in a program,
// and etcd's only the leader, which is its fastest way.
func (b bench) library() caller {
	if _, isEtcd := b.leader.(etcdStore); isEtcd {
		return b.bare()
	}
	nodes := cmp.Or(calledAddress, strings.Join(b.addresses, ","))
	return kvCaller{b.ctx, openKV(b.ctx, nodes, b.topic, os.Getenv("KEYS_LOAD_SECURE"), "bench")}
}

func repeating(open func(bench) caller,
	call func(caller, string) error) func(bench, []float64) any {
	return func(b bench, n []float64) any {
		one := open(b)
		// On a far link, the connection and the first call would outlast the warm-up.
		check(call(one, b.key(0)))
		return closedLoop(int(n[1]), n[2], func() error { return call(one, b.key(anyOf(n[0]))) })
	}
}

// crowd prints "ready". Each caller of the library then puts and gets its key, until it is killed.
func (b bench) crowd(n []float64) any {
	one, callers := b.library(), int(n[0])
	fmt.Println("ready")
	each(callers, callers, func(number int) {
		for key := b.key(number); ; {
			check(one.put(key))
			check(one.get(key))
		}
	})
	return figures{}
}
