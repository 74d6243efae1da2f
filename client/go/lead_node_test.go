package quorum_test

// Tests with a real node. tests/faults has those with faults.

import (
	"context"
	"fmt"
	"maps"
	"testing"

	quorum "github.com/quorum-log/quorum/client/go"
	"github.com/quorum-log/quorum/client/go/quorumtest"
)

func TestTailManyReadsEachPartitionToItsEnd(t *testing.T) {
	client, ctx := quorumtest.Start(t).Connect(t), t.Context()
	check(client.CreateTopic(ctx, "t", &quorum.TopicOptions{Partitions: 3}))
	producer, tails := must(client.Producer(ctx, "t", nil)), client.TailMany()
	must(producer.Partition(0).Put(ctx, "a", nil))
	must(producer.Partition(0).Put(ctx, "b", nil))
	must(producer.Partition(2).Put(ctx, "c", nil))
	for partition := range uint32(4) {
		tails.Add("t", partition, &quorum.TailOptions{UntilEnd: true})
	}
	tails.Add("\xFF", 4, nil)
	got := map[uint32]string{}
	for entry, err := range tails.All(ctx) {
		got[entry.Partition] += string(entry.Key) + quorum.Reason(err)
	}
	want := map[uint32]string{0: "ab", 2: "c", 3: "UNKNOWN_TOPIC_OR_PARTITION", 4: "INVALID_REQUEST"}
	if !maps.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestASuccessorHasTheStateAndTheNextToken(t *testing.T) {
	client := quorumtest.Start(t).Connect(t)
	check(client.CreateTopic(t.Context(), "t", nil))
	var last quorum.Token
	for turn := range 3 {
		ctx, leave := context.WithCancel(t.Context())
		options := &quorum.LeadOptions{Group: "g", Address: fmt.Sprint("copy-", turn)}
		check(client.LeadWith(ctx, "t", options, func(ctx context.Context, s *quorum.Shard) error {
			defer leave()
			if s.Table().Len() != turn || s.Token().Compare(last) <= 0 {
				t.Errorf("turn %d has %v and %v", turn, s.Table().State(), s.Token())
			}
			last = s.Token()
			// The log ends with a record of the system.
			check(s.Table().Sync(ctx))
			owner, _ := must(client.Owners(ctx, "t", "g")).Of(0)
			if owner.Address != options.Address || owner.Shards[0] != last {
				t.Errorf("got %v", owner)
			}
			_, err := s.Put(ctx, options.Address, nil)
			return err
		}))
		leave()
	}
}

func TestLeadRefusesBadInput(t *testing.T) {
	client, ctx := quorumtest.Start(t).Connect(t), t.Context()
	check(client.CreateTopic(ctx, "t", nil))
	idle := func(context.Context, *quorum.Shard) error { return nil }
	expect(t, client.Lead(ctx, "absent", idle), quorum.ErrNotFound)
	_, err := client.Owners(ctx, "absent", "")
	expect(t, err, quorum.ErrNotFound)
	for _, options := range []quorum.LeadOptions{
		{Address: string(make([]byte, 1025))}, {Member: "\xFF"},
		{Producer: quorum.ProducerOptions{Timeout: -1}},
	} {
		if err := client.LeadWith(ctx, "t", &options, idle); quorum.Reason(err) != "INVALID_REQUEST" {
			t.Errorf("got %v", err)
		}
	}
}
