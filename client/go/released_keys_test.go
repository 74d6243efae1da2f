package quorum_test

// A program that worked with version 0.4.0, under the rules of released_test.go.

import (
	"testing"

	quorum "github.com/quorum-log/quorum/client/go"
	"github.com/quorum-log/quorum/client/go/quorumtest"
)

func TestReleasedCompareAndSetWithAKeyThatHashesElsewhere(t *testing.T) {
	ctx, client := t.Context(), quorumtest.Start(t).Connect(t)
	succeed := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	succeed(client.CreateTopic(ctx, "t", &quorum.TopicOptions{
		Partitions: 2, Config: map[string]string{"cleanup.policy": "compact"}}))
	producer, err := client.Producer(ctx, "t", nil)
	succeed(err)
	state, err := client.Get(ctx, "t", "order", nil)
	succeed(err)
	also := quorum.Record{Key: []byte("audit"), Value: []byte("paid")}
	for quorum.PartitionOfKey(also.Key, 2) == state.Partition {
		also.Key = append(also.Key, '+')
	}
	_, err = producer.CompareAndSet(ctx, state, []byte("paid"), also)
	succeed(err)
	table, err := client.Table(ctx, "t", state.Partition, nil)
	succeed(err)
	if value, _ := table.Get(string(also.Key)); string(value) != "paid" {
		t.Errorf("got %q", value)
	}
}
