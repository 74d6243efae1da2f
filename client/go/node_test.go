package quorum_test

// Tests with a real node. tests/integration/clients/go_client_cases.py has those with a cluster.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"log"
	"log/slog"
	"maps"
	"os"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"github.com/quorum-log/quorum/client/go/quorumtest"
	"go.uber.org/goleak"
)

// The node of the examples; nil until one needs it.
var shared *quorumtest.Node

func TestMain(m *testing.M) {
	// Many tests make calls fail. Those that check the log have their own logger.
	slog.SetDefault(slog.New(slog.DiscardHandler))
	log.SetOutput(os.Stderr)
	m.Run()
	if shared != nil {
		check(shared.Stop())
	}
	// Every test of the package has closed its client, and many have closed nothing else.
	check(goleak.Find())
}

func nodes() string {
	if shared == nil {
		shared = must(quorumtest.Run(context.Background()))
	}
	return shared.Address
}

func clientWithTopic(topic string) *quorum.Client {
	client := must(quorum.Connect(context.Background(), nodes()))
	check(client.CreateTopic(context.Background(), topic, nil))
	return client
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func expect(t *testing.T, err error, targets ...error) {
	t.Helper()
	for _, target := range targets {
		if !errors.Is(err, target) {
			t.Errorf("got %v, want %v", err, target)
		}
	}
}

func readAll(
	t *testing.T, client *quorum.Client, partition uint32, start quorum.Start,
) (entries []quorum.Entry, _ error) {
	options := &quorum.TailOptions{Start: start, UntilEnd: true}
	for entry, err := range client.Tail(t.Context(), "t", partition, options) {
		if err != nil {
			return entries, err
		}
		entries = append(entries, entry)
	}
	return entries, nil
}

func TestRecordsComeBackAsTheyWere(t *testing.T) {
	client := quorumtest.Start(t, "--record-bytes-max=6MiB", "--batch-bytes-max=8MiB").Connect(t)
	ctx, then := t.Context(), time.UnixMilli(1234)
	check(client.CreateTopic(ctx, "t", nil))
	records := []quorum.Record{
		{Time: then},
		{Key: []byte{}, Value: []byte{}, Time: then},
		{Key: []byte{0xFF}, Time: then, Headers: []quorum.Header{
			{Name: "a"}, {Name: "a", Value: []byte{}}}},
		{Value: bytes.Repeat([]byte("v"), 5<<20), Time: then},
	}
	committed := must(must(client.Producer(ctx, "t", nil)).Partition(0).Append(ctx, records...))
	entries := must(readAll(t, client, 0, quorum.Start{}))
	if len(entries) != len(records) || entries[3].Next != committed.Next {
		t.Fatalf("got %d entries for %v", len(entries), committed)
	}
	for i, entry := range entries {
		if !reflect.DeepEqual(entry.Record, records[i]) || entry.Offset != committed.Offset+int64(i) {
			t.Errorf("record %d differs", i)
		}
	}
	for i, c := range []struct {
		start quorum.Start
		want  int
	}{
		{quorum.FromLatest(), 0}, {quorum.From(committed.Next), 0}, {quorum.FromOffset(1000), 0},
		{quorum.From(entries[1].Next), 2}, {quorum.FromTime(time.Now().Add(time.Hour)), 0},
		{quorum.FromTime(then), 4},
	} {
		if got, err := readAll(t, client, 0, c.start); len(got) != c.want || err != nil {
			t.Errorf("start %d: got %d entries and %v", i, len(got), err)
		}
	}
}

func TestAMemberGetsAddedPartitionsAndKeepsItsShard(t *testing.T) {
	client := quorumtest.Start(t).Connect(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	check(client.CreateTopic(ctx, "t", nil))
	written, ended := make(chan error, 10), make(chan error)
	go func() {
		ended <- client.Lead(ctx, "t", func(ctx context.Context, shard *quorum.Shard) error {
			_, err := shard.Put(ctx, "k", []byte("v"))
			written <- err
			<-ctx.Done()
			return nil
		})
	}()
	check(<-written)
	if topic := must(client.IncreasePartitions(ctx, "t", 3)); topic.Partitions != 3 {
		t.Errorf("got %v", topic)
	}
	check(errors.Join(<-written, <-written))
	for partition := range uint32(3) {
		if entries := must(readAll(t, client, partition, quorum.Start{})); len(entries) != 1 {
			t.Errorf("partition %d has %d records", partition, len(entries))
		}
	}
	if _, err := client.IncreaseReplicas(ctx, "t", 2); quorum.Reason(err) != "NOT_ENOUGH_NODES" {
		t.Errorf("got %v", err)
	}
	stop()
	<-ended
}

func TestBadInputIsRefusedAndTheWriterGoesOn(t *testing.T) {
	client, ctx := quorumtest.Start(t).Connect(t), t.Context()
	compact := &quorum.TopicOptions{Config: map[string]string{"cleanup.policy": "compact"}}
	check(client.CreateTopic(ctx, "t", compact))
	expect(t, client.CreateTopic(ctx, "t", nil), quorum.ErrTopicExists, quorum.ErrRefused)
	expect(t, client.CreateTopic(ctx, "no name", nil), quorum.ErrRefused)
	_, err := client.Producer(ctx, "absent", nil)
	expect(t, err, quorum.ErrNotFound)
	_, err = client.Table(ctx, "t", 1, nil)
	expect(t, err, quorum.ErrNotFound)
	_, err = readAll(t, client, 1, quorum.Start{})
	expect(t, err, quorum.ErrNotFound)
	for _, err := range client.Tail(ctx, "\xFF", 0, nil) {
		if quorum.Reason(err) != "INVALID_REQUEST" {
			t.Errorf("got %v", err)
		}
	}
	producer := must(client.Producer(ctx, "t", nil))
	_, err = producer.Partition(1).Put(ctx, "k", nil)
	expect(t, err, quorum.ErrNotFound, quorum.ErrRefused)
	key := []byte("k")
	for _, c := range []struct {
		records []quorum.Record
		reason  string
	}{
		{nil, "INVALID_REQUEST"},
		{[]quorum.Record{{}}, "INVALID_REQUEST"},
		{[]quorum.Record{{Key: key, Headers: []quorum.Header{{Name: "\xFF"}}}}, "INVALID_REQUEST"},
		{[]quorum.Record{{Key: key, Value: make([]byte, 2<<20)}}, "RECORD_TOO_LARGE"},
		{[]quorum.Record{{Key: key, Value: make([]byte, 17<<20)}}, "RECORD_TOO_LARGE"},
	} {
		_, err := producer.Partition(0).Append(ctx, c.records...)
		if expect(t, err, quorum.ErrRefused); quorum.Reason(err) != c.reason {
			t.Errorf("got %v, want %s", err, c.reason)
		}
		must(producer.Put(ctx, "k", nil))
	}
	if entries := must(readAll(t, client, 0, quorum.Start{})); len(entries) != 5 {
		t.Errorf("got %v", entries)
	}
}

func TestRecordsWithoutAKeyTakeTurns(t *testing.T) {
	client, ctx := quorumtest.Start(t).Connect(t), t.Context()
	check(client.CreateTopic(ctx, "t", &quorum.TopicOptions{Partitions: 3}))
	producer, used := must(client.Producer(ctx, "t", nil)), map[uint32]bool{}
	for range 3 {
		used[must(producer.Append(ctx, quorum.Record{})).Partition] = true
	}
	if len(used) != 3 {
		t.Errorf("got %v", used)
	}
}

func TestASavedTableCatchesUpThroughASnapshot(t *testing.T) {
	client, ctx := quorumtest.Start(t).Connect(t), t.Context()
	compact := &quorum.TopicOptions{Config: map[string]string{"cleanup.policy": "compact"}}
	compact.Config["segment.bytes"] = "4096"
	check(client.CreateTopic(ctx, "t", compact))
	producer := must(client.Producer(ctx, "t", nil))
	must(producer.Put(ctx, "gone", []byte("1")))
	must(producer.Put(ctx, "same", nil))
	saved := must(must(client.Table(ctx, "t", 0, nil)).State())
	must(producer.Delete(ctx, "gone"))
	must(producer.Put(ctx, "new", []byte("2")))
	compactNow(t, client, "t", saved.Position)

	changes := map[string]string{}
	note := func(key string, value []byte) { changes[key] += fmt.Sprintf("%#v", value) }
	table := must(client.Table(ctx, "t", 0, &quorum.TableOptions{Saved: saved, OnChange: note}))
	want := map[string]string{"gone": "[]byte(nil)", "new": "[]byte{0x32}"}
	rows := must(table.State()).Rows
	if _, same := rows["same"]; !maps.Equal(changes, want) || !same || len(rows) != 2 {
		t.Errorf("got %v and %v", changes, rows)
	}
	if first := must(readAll(t, client, 0, quorum.Start{}))[0]; first.Next.Offset != 0 {
		t.Errorf("the tail began with %v instead of the snapshot", first)
	}
}

// compactNow appends tombstones until the log no longer has the position.
func compactNow(t *testing.T, client *quorum.Client, topic string, position quorum.Position) {
	producer := must(client.Producer(t.Context(), topic, nil))
	options := &quorum.TailOptions{Start: quorum.From(position), UntilEnd: true}
	end := time.Now().Add(5 * time.Minute)
	for ; time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		for _, err := range client.Tail(t.Context(), topic, 0, options) {
			if err != nil {
				expect(t, err, quorum.ErrRecordsGone)
				return
			}
		}
		must(producer.Append(t.Context(), quorum.Record{Key: make([]byte, 4096)}))
	}
	t.Fatal("the log was not compacted")
}

func TestNothingOutlivesItsTopic(t *testing.T) {
	client, ctx := quorumtest.Start(t).Connect(t), t.Context()
	check(client.CreateTopic(ctx, "t", nil))
	producer := must(client.Producer(ctx, "t", nil))
	old := must(producer.Put(ctx, "k", nil)).Next
	table := must(client.Table(ctx, "t", 0, nil))
	must(pb.NewAdminServiceClient(client.Conn()).CreateTopic(
		ctx, &pb.CreateTopicRequest{Name: "t", ReplaceTopicId: &old.TopicID}))
	<-table.Done()
	expect(t, table.Err(), quorum.ErrTopicReplaced)
	_, err := producer.Put(ctx, "k", nil)
	expect(t, err, quorum.ErrTopicReplaced, quorum.ErrRefused)
	_, err = readAll(t, client, 0, quorum.From(old))
	expect(t, err, quorum.ErrTopicReplaced)
	_, err = client.NamedProducer(ctx, "t", 0, "name", &quorum.ProducerOptions{TopicID: old.TopicID})
	expect(t, err, quorum.ErrTopicReplaced)
}

func TestAFailedTableServesItsRowsOnlyIfTheyMayBeStale(t *testing.T) {
	client, ctx := quorumtest.Start(t).Connect(t), t.Context()
	check(client.CreateTopic(ctx, "t", nil))
	must(must(client.Producer(ctx, "t", nil)).Put(ctx, "k", []byte("v")))
	failed, closed := must(client.Table(ctx, "t", 0, nil)), must(client.Table(ctx, "t", 0, nil))
	stale := must(client.Table(ctx, "t", 0, &quorum.TableOptions{StaleOK: true}))
	closed.Close()
	check(client.DeleteTopic(ctx, "t"))
	<-failed.Done()
	<-stale.Done()
	failed.Close()
	for _, rowsOf := range []func(*quorum.Table) (int, error){
		func(table *quorum.Table) (int, error) { v, _, err := table.Get("k"); return len(v), err },
		(*quorum.Table).Len,
		func(table *quorum.Table) (int, error) { s, err := table.State(); return len(s.Rows), err },
		func(table *quorum.Table) (int, error) {
			all, err := table.All()
			return len(maps.Collect(all)), err
		},
	} {
		rows, err := rowsOf(failed)
		expect(t, err, failed.Err(), quorum.ErrNotFound)
		if rows != 0 || must(rowsOf(stale)) != 1 || must(rowsOf(closed)) != 1 {
			t.Error("only the failed table must lose its rows")
		}
	}
}

func TestASavedPositionBeyondTheEndOfTheLogIsGone(t *testing.T) {
	client, ctx := quorumtest.Start(t).Connect(t), t.Context()
	check(client.CreateTopic(ctx, "t", nil))
	end := must(must(client.Producer(ctx, "t", nil)).Put(ctx, "k", nil)).Next
	beyond := quorum.Position{TopicID: end.TopicID, Offset: 1000, LastEpoch: end.LastEpoch}
	saved := quorum.TableState{Position: beyond}
	_, err := client.Table(ctx, "t", 0, &quorum.TableOptions{Saved: saved})
	expect(t, err, quorum.ErrRecordsGone)
	must(client.Table(ctx, "t", 0, &quorum.TableOptions{Saved: quorum.TableState{Position: end}}))
	must(readAll(t, client, 0, quorum.From(end)))
	for _, untilEnd := range []bool{true, false} {
		options := &quorum.TailOptions{Start: quorum.From(beyond), UntilEnd: untilEnd}
		tails := client.TailMany()
		tails.Add("t", 0, options)
		expect(t, lastError(client.Tail(ctx, "t", 0, options)), quorum.ErrRecordsGone)
		expect(t, lastError(tails.All(ctx)), quorum.ErrRecordsGone)
	}
}

func lastError[T any](loop iter.Seq2[T, error]) (last error) {
	for _, last = range loop {
	}
	return last
}

func TestOnlyForceAddsPartitionsToACompactedTopic(t *testing.T) {
	client, ctx := quorumtest.Start(t).Connect(t), t.Context()
	for _, policy := range []string{"compact", "snapshot"} {
		config := map[string]string{"cleanup.policy": policy}
		check(client.CreateTopic(ctx, policy, &quorum.TopicOptions{Config: config}))
		_, err := client.IncreasePartitions(ctx, policy, 2)
		expect(t, err, quorum.ErrRefused)
		refused := must(client.DescribeTopic(ctx, policy))
		forced := must(client.IncreasePartitions(ctx, policy, 2, quorum.Force))
		repeated := must(client.IncreasePartitions(ctx, policy, 2))
		if refused.Partitions != 1 || forced.Partitions != 2 || repeated.Partitions != 2 {
			t.Errorf("got %v, %v and %v", refused, forced, repeated)
		}
	}
	_, err := client.IncreasePartitions(ctx, "absent", 2)
	expect(t, err, quorum.ErrRefused, quorum.ErrNotFound)
}

func TestTopicsAreListedDescribedAlteredAndDeleted(t *testing.T) {
	client, ctx := quorumtest.Start(t).Connect(t), t.Context()
	check(client.CreateTopic(ctx, "b", nil))
	config := map[string]string{"cleanup.policy": "delete", "retention.bytes": "9000000"}
	check(client.CreateTopic(ctx, "a", &quorum.TopicOptions{Partitions: 2, Config: config}))
	all := must(client.ListTopics(ctx))
	if len(all) != 2 || all[0].Partitions != 2 || all[1].Name != "b" {
		t.Errorf("got %v", all)
	}
	altered := must(client.AlterTopic(
		ctx, "a", map[string]string{"retention.ms": "60000"}, "retention.bytes"))
	a := must(client.DescribeTopic(ctx, "a"))
	if a.ID != altered.ID || a.Replicas != 1 || a.Placement[1].Replicas[0] != 1 ||
		a.Config["retention.ms"] != "60000" || a.Config["retention.bytes"] == "9000000" {
		t.Errorf("got %v", a)
	}
	_, err := client.AlterTopic(ctx, "a", map[string]string{"retention.ms": "soon"})
	expect(t, err, quorum.ErrRefused)
	check(client.DeleteTopic(ctx, "a"))
	expect(t, client.DeleteTopic(ctx, "a"), quorum.ErrNotFound, quorum.ErrRefused)
	_, err = client.DescribeTopic(ctx, "a")
	expect(t, err, quorum.ErrNotFound)
}

func TestABatchThatExceedsAMessageAppearsWhole(t *testing.T) {
	client, ctx := quorumtest.Start(t, "--batch-bytes-max=8MiB").Connect(t), t.Context()
	check(client.CreateTopic(ctx, "t", nil))
	var table atomic.Pointer[quorum.Table]
	table.Store(must(client.Table(ctx, "t", 0, &quorum.TableOptions{OnChange: func(string, []byte) {
		if rows := must(table.Load().Len()); rows != 7 {
			t.Errorf("the table shows %d of 7 records", rows)
		}
	}})))
	var records []quorum.Record
	for key := range byte(7) {
		records = append(records, quorum.Record{Key: []byte{key}, Value: make([]byte, 1000_000)})
	}
	committed := must(must(client.Producer(ctx, "t", nil)).Partition(0).Append(ctx, records...))
	check(table.Load().WaitFor(ctx, committed))
}

func TestCloseAndContextsEndReaders(t *testing.T) {
	client := quorumtest.Start(t).Connect(t)
	check(client.CreateTopic(t.Context(), "t", nil))
	must(must(client.Producer(t.Context(), "t", nil)).Put(t.Context(), "k", nil))
	table := must(client.Table(t.Context(), "t", 0, nil))
	lastError := func(ctx context.Context, end func()) (last error) {
		for _, last = range client.Tail(ctx, "t", 0, nil) {
			end()
		}
		return last
	}
	expect(t, lastError(context.WithCancel(t.Context())), context.Canceled)
	expect(t, lastError(t.Context(), func() { check(client.Close()) }), quorum.ErrClosed)
	expect(t, table.Err(), quorum.ErrClosed)
	_, err := client.Table(t.Context(), "t", 0, nil)
	expect(t, err, quorum.ErrClosed)
	expect(t, client.CreateTopic(t.Context(), "u", nil), quorum.ErrClosed, quorum.ErrRefused)
}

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
}
