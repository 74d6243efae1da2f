package quorum_test

// A shard's Txn and compare-and-set beside other writers, on a real node.

import (
	"context"
	"errors"
	"reflect"
	"strconv"
	"sync"
	"testing"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
	"github.com/quorum-log/quorum/client/go/quorumtest"
)

// ownedShard runs the test while a member owns the only partition of the topic "t".
func ownedShard(t *testing.T, test func(*quorum.Client, *quorum.Shard)) {
	ownedShardWith(t, compacted, test)
}

func ownedShardWith(
	t *testing.T, config map[string]string, test func(*quorum.Client, *quorum.Shard),
) {
	client := quorumtest.Start(t).Connect(t)
	check(client.CreateTopic(t.Context(), "t", &quorum.TopicOptions{Config: config}))
	ctx, stop := context.WithCancel(t.Context())
	options := &quorum.LeadOptions{Producer: quorum.ProducerOptions{StopAtFailure: true}}
	check(client.LeadWith(ctx, "t", options, func(_ context.Context, shard *quorum.Shard) error {
		defer stop()
		test(client, shard)
		return nil
	}))
}

func incremented(value []byte) []byte {
	number, _ := strconv.Atoi(string(value))
	return []byte(strconv.Itoa(number + 1))
}

func TestAnOwnerErasesNoWriteAndSeesNoSpuriousConflict(t *testing.T) {
	const rounds = 40
	ownedShard(t, func(client *quorum.Client, shard *quorum.Shard) {
		ctx, kv := t.Context(), client.KV("t")
		count := func(increment func() error) {
			for done := 0; done < rounds; {
				if err := increment(); !errors.Is(err, quorum.ErrConflict) {
					check(err)
					done++
				}
			}
		}
		var writers sync.WaitGroup
		writers.Go(func() {
			count(func() error {
				entry, _, err := kv.Get(ctx, "shared")
				check(err)
				_, err = kv.Txn(ctx, quorum.Txn{
					Conditions: []quorum.Condition{{Key: "shared", IfVersion: entry.Version}},
					Puts:       []quorum.Put{{Key: "shared", Value: incremented(entry.Value)}}})
				return err
			})
		})
		writers.Go(func() {
			count(func() error {
				old, _ := shard.Table().Get("shared")
				_, err := shard.CompareAndSet(ctx, "shared", old, incremented(old))
				return err
			})
		})
		var own []byte
		for range rounds {
			must(shard.CompareAndSet(ctx, "own", own, incremented(own)))
			own = incremented(own)
		}
		writers.Wait()
		if got := must(client.Get(ctx, "t", "shared", nil)).Value; string(got) != "80" {
			t.Errorf("got %s", got)
		}
	})
}

func TestTheCompareAndSetOfAReplacedOwnerIsFenced(t *testing.T) {
	ownedShard(t, func(client *quorum.Client, shard *quorum.Shard) {
		// The successor takes the group's name, of which the member hears nothing.
		must(client.NamedProducer(t.Context(), "t", 0, "lead", nil))
		_, err := shard.CompareAndSet(t.Context(), "k", nil, []byte("late"))
		if !errors.Is(err, quorum.ErrRefused) ||
			!errors.Is(err, quorum.ErrFenced) && !errors.Is(err, quorum.ErrLost) {
			t.Errorf("got %v", err)
		}
		if got := must(client.Get(t.Context(), "t", "k", nil)).Value; got != nil {
			t.Errorf("got %s", got)
		}
	})
}

func TestAShardWritesSeveralKeysAndLeases(t *testing.T) {
	config := map[string]string{
		"cleanup.policy": "compact", "key.partitioner": "murmur2", "key.leases": "true"}
	ownedShardWith(t, config, func(client *quorum.Client, shard *quorum.Shard) {
		ctx, kv := t.Context(), client.KV("t")
		child := must(kv.Put(ctx, "child", []byte("1"), nil))
		txn := quorum.Txn{Conditions: []quorum.Condition{{Key: "child", IfVersion: child.Version}},
			Puts:    []quorum.Put{{Key: "parent"}, {Key: "lease", Value: []byte("v"), TTL: time.Hour}},
			Deletes: []string{"child", "absent"}}
		must(shard.Txn(ctx, txn))
		want := map[string][]byte{"parent": {}, "lease": []byte("v")}
		read := must(client.Table(ctx, "t", 0, nil))
		defer read.Close()
		for _, table := range []*quorum.Table{shard.Table().Table, read} {
			if rows := must(table.State()).Rows; !reflect.DeepEqual(rows, want) {
				t.Errorf("got %q", rows)
			}
		}

		must(kv.Put(ctx, "child", []byte("2"), nil))
		_, err := shard.Txn(ctx, txn)
		expect(t, err, quorum.ErrRefused, quorum.ErrConflict)
		if value, _ := shard.Table().Get("child"); string(value) != "2" {
			t.Errorf("after the conflict, the table has %q", value)
		}
		must(shard.CompareAndDelete(ctx, "parent", []byte{}))
	})
}
