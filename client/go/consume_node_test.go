package quorum_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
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
	err := run("g", quorum.Start{}, "")
	skip := regexp.MustCompile(`it is poison; .* quorumctl put g:1 in '(.*)'$`).
		FindStringSubmatch(fmt.Sprint(err))
	if skip == nil {
		t.Fatalf("got %v", err)
	}
	must(must(client.Producer(ctx, "g", nil)).Partition(1).Put(ctx, "in", []byte(skip[1])))
	check(run("g", quorum.Start{}, "g"))

	check(client.DeleteTopic(ctx, "in"))
	check(client.CreateTopic(ctx, "in", nil))
	expect(t, run("g", quorum.Start{}, ""), quorum.ErrTopicReplaced)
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
		{topic: "in", group: "missing", want: "quorumctl topic create missing --partitions=2"},
		{topic: "in", group: "in", want: "the topic itself"},
		{topic: "in", group: "plain", want: "needs cleanup.policy=compact"},
		{topic: "in", group: "keys", want: "has key.partitioner"},
		{topic: "in", group: "small", want: "quorumctl topic alter small --partitions=2 --force"},
		{topic: "small", group: "keys", want: "has cleanup.policy=compact"},
		{"in", "g", quorum.ConsumeOptions{BatchRecords: -1}, "BatchRecords"},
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
