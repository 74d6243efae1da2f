package quorum_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	quorum "github.com/quorum-log/quorum/client/go"
	"github.com/quorum-log/quorum/client/go/quorumtest"
)

var compacted = map[string]string{"cleanup.policy": "compact"}

// consumeAll returns the values that the handler has accepted, sorted. It refuses "poison".
func consumeAll(
	t *testing.T, client *quorum.Client, group string, start quorum.Start,
) (string, error) {
	var mutex sync.Mutex
	var all []string
	options := &quorum.ConsumeOptions{UntilEnd: true, Start: start}
	err := client.Consume(t.Context(), "in", group, options,
		func(_ context.Context, batch quorum.Batch) error {
			var values []string
			for _, entry := range batch.Entries {
				values = append(values, string(entry.Value))
			}
			if slices.Contains(values, "poison") {
				return errors.New("it is poison")
			}
			mutex.Lock()
			defer mutex.Unlock()
			all = append(all, values...)
			return nil
		})
	slices.Sort(all)
	return strings.Join(all, ""), err
}

func TestAGroupResumesWhereItStopped(t *testing.T) {
	ctx, client := t.Context(), quorumtest.Start(t).Connect(t)
	check(client.CreateTopic(ctx, "in", &quorum.TopicOptions{Partitions: 2}))
	for _, group := range []string{"g", "late"} {
		check(client.CreateTopic(ctx, group, &quorum.TopicOptions{Partitions: 3, Config: compacted}))
	}
	producer := must(client.Producer(ctx, "in", nil))
	write := func(partition uint32, values ...string) {
		for _, value := range values {
			must(producer.Partition(partition).Append(ctx, quorum.Record{Value: []byte(value)}))
		}
	}
	run := func(group string, start quorum.Start, want string) error {
		t.Helper()
		got, err := consumeAll(t, client, group, start)
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		return err
	}
	write(0, "a", "b", "c")
	check(run("g", quorum.Start{}, "abc"))
	check(run("late", quorum.FromLatest(), ""))
	write(0, "d")
	write(1, "e")
	check(run("g", quorum.FromLatest(), "de"))
	check(run("late", quorum.FromLatest(), "de"))

	write(1, "f", "poison", "g")
	_ = run("g", quorum.Start{}, "f")
	// The bad record starves no other partition.
	write(0, "0", "1", "2", "3", "4", "5", "6", "7", "8", "9")
	skip := run("g", quorum.Start{}, "0123456789")
	var poison quorum.Entry
	for poison = range client.Tail(ctx, "in", 1, nil) {
		if string(poison.Value) == "poison" {
			break
		}
	}
	expectEnding(t, skip, fmt.Sprintf("run: quorumctl seek --group=g --skip=%d --topic-id=%d -- in:1",
		poison.Offset, poison.Next.TopicID))
	seek(t, client, 1, poison.Next.Offset)
	check(run("g", quorum.Start{}, "g"))

	check(client.DeleteTopic(ctx, "in"))
	check(client.CreateTopic(ctx, "in", nil))
	producer = must(client.Producer(ctx, "in", nil))
	write(0, "h", "i")
	gone := run("g", quorum.FromLatest(), "")
	expect(t, gone, quorum.ErrTopicReplaced)
	expectEnding(t, gone, "run: quorumctl seek --group=g --repair -- in:0")
	seek(t, client, 0, 0)
	check(run("g", quorum.FromLatest(), "hi"))
}

func expectEnding(t *testing.T, err error, want string) {
	t.Helper()
	if !strings.HasSuffix(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %s at its end", err, want)
	}
}

// seek stores a position of the group "g".
func seek(t *testing.T, client *quorum.Client, partition uint32, offset int64) {
	kv := client.KVWith("g", &quorum.KVOptions{Partition: &partition})
	must(kv.Put(t.Context(), "in", fmt.Appendf(nil, `{"offset":%d}`, offset), nil))
}

func TestANewGroupFailsOnKeysThatAreCompacted(t *testing.T) {
	ctx, client := t.Context(), quorumtest.Start(t).Connect(t)
	check(client.CreateTopic(ctx, "in", &quorum.TopicOptions{Config: map[string]string{
		"cleanup.policy": "compact", "history.ms": "1000", "segment.bytes": "4096"}}))
	check(client.CreateTopic(ctx, "g", &quorum.TopicOptions{Config: compacted}))
	compactNow(t, client, "in", must(must(client.Producer(ctx, "in", nil)).Put(ctx, "k", nil)).Next)
	_, err := consumeAll(t, client, "g", quorum.Start{})
	expect(t, err, quorum.ErrRecordsGone)
	expectEnding(t, err, "run: quorumctl seek --group=g --repair -- in:0")
	must(consumeAll(t, client, "g", quorum.FromLatest()))
}

func TestAGroupGetsEachChangeOfAKey(t *testing.T) {
	ctx, client := t.Context(), quorumtest.Start(t).Connect(t)
	keys := map[string]string{"cleanup.policy": "compact", "history.ms": "86400000"}
	check(client.CreateTopic(ctx, "in", &quorum.TopicOptions{Config: keys}))
	check(client.CreateTopic(ctx, "g", &quorum.TopicOptions{Config: compacted}))
	producer := must(client.Producer(ctx, "in", nil))
	must(producer.Put(ctx, "k", []byte("a")))
	must(producer.Put(ctx, "k", []byte("b")))
	must(producer.Delete(ctx, "k"))
	var changes []string
	check(client.Consume(ctx, "in", "g", &quorum.ConsumeOptions{UntilEnd: true},
		func(_ context.Context, batch quorum.Batch) error {
			for _, entry := range batch.Entries {
				changes = append(changes, fmt.Sprintf("%s=%s %t", entry.Key, entry.Value, entry.Value == nil))
			}
			return nil
		}))
	if got := strings.Join(changes, ", "); got != "k=a false, k=b false, k= true" {
		t.Errorf("got %s", got)
	}
}

func TestConsumeRefusesTopicsThatDoNotFit(t *testing.T) {
	ctx, client := t.Context(), quorumtest.Start(t).Connect(t)
	for name, options := range map[string]quorum.TopicOptions{
		"in": {Partitions: 2}, "plain": {Partitions: 2}, "small": {Config: compacted},
		"keys": {Partitions: 2,
			Config: map[string]string{"cleanup.policy": "compact", "key.partitioner": "murmur2"}},
	} {
		check(client.CreateTopic(ctx, name, &options))
	}
	idle := func(context.Context, quorum.Batch) error { return nil }
	for _, c := range []struct {
		topic, group string
		options      quorum.ConsumeOptions
		want         string
	}{
		{topic: "missing", group: "small", want: "UNKNOWN_TOPIC_OR_PARTITION"},
		{topic: "in", group: "missing", want: "--config=segment.bytes=1MiB -- missing"},
		{topic: "in", group: "in", want: "the topic itself"},
		{topic: "in", group: "plain", want: "needs cleanup.policy=compact"},
		{topic: "in", group: "keys", want: "has key.partitioner"},
		{topic: "in", group: "small", want: "quorumctl topic alter --partitions=2 --force -- small"},
		{topic: "small", group: "keys", want: "; set history.ms with "},
		{"in", "g", quorum.ConsumeOptions{BatchRecords: -1}, "BatchRecords"},
		{"in", "g", quorum.ConsumeOptions{StoreInterval: -1}, "StoreInterval"},
		{"in", "g", quorum.ConsumeOptions{Start: quorum.FromOffset(3)}, "Start"},
	} {
		err := client.Consume(ctx, c.topic, c.group, &c.options, idle)
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("got %v, want %s", err, c.want)
		}
	}
}

func ExampleClient_Consume() {
	ctx, client := context.Background(), clientWithTopic("invoices")
	defer client.Close()
	group := &quorum.TopicOptions{Config: map[string]string{"cleanup.policy": "compact"}}
	check(client.CreateTopic(ctx, "billing", group))
	producer := must(client.Producer(ctx, "invoices", nil))
	for _, invoice := range []string{"first", "second"} {
		must(producer.Append(ctx, quorum.Record{Value: []byte(invoice)}))
		// Each call resumes behind the last batch that has succeeded.
		check(client.Consume(ctx, "invoices", "billing", &quorum.ConsumeOptions{UntilEnd: true},
			func(_ context.Context, batch quorum.Batch) error {
				for _, entry := range batch.Entries {
					fmt.Printf("%s\n", entry.Value)
				}
				return nil
			}))
	}
	// Output:
	// first
	// second
}
