package main

// The verbs of the run `tenants`. Each gets the numbers that `verbs` names. The leader of partition
// 0 must lead all partitions.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	quorum "github.com/quorum-log/quorum/client/go"
)

const tenantObjects = 10

var statusMark = []byte("ready ")

func tenant(number int) string { return fmt.Sprintf("tenant%04d/", number) }

func object(tenantNumber, number int) string { return fmt.Sprint(tenant(tenantNumber), number) }

func anyOf(tenants float64) int { return rand.IntN(int(tenants)) }

// withStatus returns a value of the same size.
func withStatus(spec []byte) []byte { return slices.Concat(statusMark, spec[len(statusMark):]) }

// alternate makes one call at a time, of each kind in turn, and returns the median time of each.
// The order changes, because a call leaves work to the next one.
func alternate(length float64, calls map[string]func()) map[string]float64 {
	names, times := slices.Sorted(maps.Keys(calls)), map[string][]time.Duration{}
	for begin := time.Now().Add(warmup); len(times) == 0 || time.Since(begin) < seconds(length); {
		isMeasured := time.Now().After(begin)
		rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		for _, name := range names {
			began := time.Now()
			if calls[name](); isMeasured {
				times[name] = append(times[name], time.Since(began))
			}
		}
	}
	medians := map[string]float64{}
	for name, all := range times {
		slices.Sort(all)
		medians[name] = all[len(all)/2].Seconds() * 1000
	}
	return medians
}

func (b bench) fillTenants(n []float64) any {
	each(int(n[0]), 16, func(number int) {
		var keys []string
		for i := range tenantObjects {
			keys = append(keys, object(number, i))
		}
		check(b.leader.put(b.ctx, keys...))
	})
	return figures{}
}

// own leads all partitions, and returns the shard of each key. The function `changed` gets the
// later changes.
func (b bench) own(changed func(key string, value []byte)) map[string]*quorum.Shard {
	client := must(quorum.Connect(b.ctx, b.addresses[b.findLeader()], quorum.WithDirect()))
	owned, loaded := make(chan *quorum.Shard), make(chan struct{})
	options := &quorum.LeadOptions{Table: func(uint32) quorum.TableOptions {
		return quorum.TableOptions{OnChange: func(key string, value []byte) {
			select {
			case <-loaded:
				changed(key, value)
			default:
			}
		}}
	}}
	hold := func(ctx context.Context, shard *quorum.Shard) error {
		owned <- shard
		<-ctx.Done()
		return nil
	}
	go func() { check(client.LeadWith(b.ctx, b.topic, options, hold)) }()
	shards := map[string]*quorum.Shard{}
	for range must(client.DescribeTopic(b.ctx, b.topic)).Partitions {
		shard := <-owned
		for key := range shard.Table().All() {
			shards[key] = shard
		}
	}
	close(loaded)
	return shards
}

// ownerWrites remembers what it has set, because the table may be behind.
func (b bench) ownerWrites(n []float64) any {
	shards, stored := b.own(func(string, []byte) {}), map[string][]byte{}
	times := alternate(n[1], map[string]func(){
		"put_ms": func() {
			key := object(anyOf(n[0]), 0)
			must(shards[key].Put(b.ctx, key, withStatus(nextValue())))
		},
		"compare_ms": func() {
			key := object(anyOf(n[0]), 1)
			old, found := stored[key]
			if !found {
				old, _ = shards[key].Table().Get(key)
			}
			stored[key] = withStatus(nextValue())
			must(shards[key].CompareAndSet(b.ctx, key, old, stored[key]))
		}})
	times["compare_ratio"] = times["compare_ms"] / times["put_ms"]
	return times
}

// The owners answer each new spec with a status, and ignore the keys with this suffix.
const unowned = "unowned"

func isNewSpec(key string, value []byte) bool {
	return !strings.HasSuffix(key, unowned) && !bytes.HasPrefix(value, statusMark)
}

func (b bench) reconcileQuorum(committed chan<- struct{}) {
	var shards map[string]*quorum.Shard
	var ready sync.WaitGroup
	ready.Add(1)
	defer ready.Done()
	shards = b.own(func(key string, value []byte) {
		if isNewSpec(key, value) {
			go func() {
				ready.Wait()
				must(shards[key].CompareAndSet(b.ctx, key, value, withStatus(value)))
				committed <- struct{}{}
			}()
		}
	})
}

// reconcileEtcd has a client of its own, as Quorum's owner has. Its Txn has no fence.
func (b bench) reconcileEtcd(committed chan<- struct{}) {
	client := connectEtcd(b.addresses[b.findLeader()], "", 0).(etcdStore).client
	messages := client.Watch(b.ctx, "tenant", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	<-messages
	go func() {
		for message := range messages {
			for _, event := range message.Events {
				key, value := string(event.Kv.Key), event.Kv.Value
				if !isNewSpec(key, value) {
					continue
				}
				same := clientv3.Compare(clientv3.ModRevision(key), "=", event.Kv.ModRevision)
				put := clientv3.OpPut(key, string(withStatus(value)))
				if !must(client.Txn(b.ctx).If(same).Then(put).Commit()).Succeeded {
					check(errCondition)
				}
				committed <- struct{}{}
			}
		}
		check(errors.New("the watch has ended"))
	}()
}

// statuses must be the last verb on its topic, because it adds a key to the tenants.
func (b bench) statuses(n []float64) any {
	committed := make(chan struct{})
	if _, isEtcd := b.leader.(etcdStore); isEtcd {
		b.reconcileEtcd(committed)
	} else {
		b.reconcileQuorum(committed)
	}
	return alternate(n[1], map[string]func(){
		"status_ms": func() {
			check(b.leader.put(b.ctx, object(anyOf(n[0]), 2)))
			<-committed
		},
		"two_puts_ms": func() {
			key := tenant(anyOf(n[0])) + unowned
			check(b.leader.put(b.ctx, key))
			check(b.leader.put(b.ctx, key))
		}})
}
