package quorum_test

// A shard's compare-and-set beside other writers, on a real node.

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"testing"

	quorum "github.com/quorum-log/quorum/client/go"
	"github.com/quorum-log/quorum/client/go/quorumtest"
)

// ownedShard runs the test while a member owns the only partition of the topic "t".
func ownedShard(t *testing.T, test func(*quorum.Client, *quorum.Shard)) {
	client := quorumtest.Start(t).Connect(t)
	check(client.CreateTopic(t.Context(), "t", &quorum.TopicOptions{Config: compacted}))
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
