package quorum_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"

	quorum "github.com/quorum-log/quorum/client/go"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

func Example() {
	ctx := context.Background()
	client, err := quorum.Connect(ctx, nodes()) // "HOST:PORT,HOST:PORT,HOST:PORT"
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	err = client.CreateTopic(ctx, "orders", &quorum.TopicOptions{Partitions: 3})
	if err != nil && !errors.Is(err, quorum.ErrTopicExists) {
		log.Fatal(err)
	}

	producer, err := client.Producer(ctx, "orders", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer producer.Close(ctx)
	paid, err := producer.Put(ctx, "order-17", []byte("paid"))
	if err != nil {
		log.Fatal(err)
	}

	options := &quorum.TailOptions{UntilEnd: true}
	for entry, err := range client.Tail(ctx, "orders", paid.Partition, options) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s is %s\n", entry.Key, entry.Value)
	}
	// Output: order-17 is paid
}

// This example is compiled, but not run, because it needs a secured cluster.
func ExampleConnect_secured() {
	client, err := quorum.Connect(context.Background(), os.Getenv("QUORUM_BOOTSTRAP"),
		quorum.WithTLSDir("/etc/quorum/tls"), quorum.WithTokenFile("/var/run/secrets/quorum/token"))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
}

func ExampleProducer_CompareAndSet() {
	ctx := context.Background()
	client := must(quorum.Connect(ctx, nodes()))
	defer client.Close()
	compact := map[string]string{"cleanup.policy": "compact"}
	check(client.CreateTopic(ctx, "settings", &quorum.TopicOptions{Config: compact}))
	producer := must(client.Producer(ctx, "settings", nil))
	for {
		state := must(client.Get(ctx, "settings", "visits", nil))
		visits, _ := strconv.Atoi(string(state.Value))
		_, err := producer.CompareAndSet(ctx, state, fmt.Append(nil, visits+1))
		if !errors.Is(err, quorum.ErrConflict) {
			check(err) // after ErrUnknown, another round could count twice
			break
		}
	}
	fmt.Printf("%s\n", must(client.Get(ctx, "settings", "visits", nil)).Value)
	// Output: 1
}

func ExampleClient_History() {
	ctx := context.Background()
	client := must(quorum.Connect(ctx, nodes()))
	defer client.Close()
	config := map[string]string{"cleanup.policy": "compact", "history.ms": "86400000"}
	check(client.CreateTopic(ctx, "app", &quorum.TopicOptions{Config: config}))
	must(client.KV("app").Put(ctx, "web/color", []byte("blue"), nil))
	must(client.KV("app").Put(ctx, "web/color", []byte("green"), nil))

	request := &pb.HistoryRequest{Topic: "app", Keys: &pb.HistoryRequest_Key{Key: "web/color"}}
	for more := true; more; more = request.PageToken != "" {
		page, err := client.History().History(ctx, request)
		if err != nil {
			log.Fatal(err)
		}
		for _, entry := range page.Entries {
			fmt.Println(entry.GetValue())
		}
		request.PageToken = page.NextPageToken
	}
	// Output:
	// blue
	// green
}

// Send does not wait, so records share batches.
func ExampleProducer_Send() {
	ctx, client := context.Background(), clientWithTopic("clicks")
	defer client.Close()
	producer := must(client.Producer(ctx, "clicks", nil))
	for i := range 10_000 {
		producer.Send(ctx, quorum.Record{Value: fmt.Append(nil, "click ", i)})
	}
	// Close waits for all records, and returns the first failure.
	fmt.Println(producer.Close(ctx))
	// Output: <nil>
}

// The handlers of a consumer run concurrently, so each batch takes a scope of the shared producer.
func ExampleProducer_Scope() {
	ctx, client := context.Background(), clientWithTopic("payments")
	defer client.Close()
	check(client.CreateTopic(ctx, "receipts", nil))
	compact := map[string]string{"cleanup.policy": "compact"}
	check(client.CreateTopic(ctx, "forwarders", &quorum.TopicOptions{Config: compact}))
	must(must(client.Producer(ctx, "payments", nil)).Put(ctx, "order-17", []byte("paid")))

	receipts := must(client.Producer(ctx, "receipts", nil))
	forward := func(ctx context.Context, batch quorum.Batch) error {
		scope := receipts.Scope()
		for _, entry := range batch.Entries {
			scope.Send(ctx, quorum.Record{Key: entry.Key, Value: entry.Value})
		}
		return scope.Flush(ctx) // a failure keeps the position before this batch
	}
	options := &quorum.ConsumeOptions{UntilEnd: true}
	check(client.Consume(ctx, "payments", "forwarders", options, forward))

	for entry, err := range client.Tail(ctx, "receipts", 0, &quorum.TailOptions{UntilEnd: true}) {
		fmt.Printf("%s is %s\n", must(entry, err).Key, entry.Value)
	}
	// Output: order-17 is paid
}

// A controller takes the name first and reads afterwards, so it knows all earlier decisions.
func ExampleClient_NamedProducer() {
	ctx, client := context.Background(), clientWithTopic("shards")
	defer client.Close()
	old := must(client.NamedProducer(ctx, "shards", 0, "controller", nil))
	must(old.Put(ctx, "shard-1", []byte("node-a")))

	controller := must(client.NamedProducer(ctx, "shards", 0, "controller", nil))
	state := must(client.Table(ctx, "shards", 0, nil))
	defer state.Close()
	_, decided, err := state.Get("shard-2")
	check(err)
	if !decided {
		decision := must(controller.Put(ctx, "shard-2", []byte("node-b")))
		check(state.WaitFor(ctx, decision))
	}

	_, err = old.Put(ctx, "shard-2", []byte("node-c"))
	fmt.Println("refused:", errors.Is(err, quorum.ErrRefused))
	fmt.Println("fenced:", errors.Is(err, quorum.ErrFenced))
	for shard, node := range must(state.All()) {
		fmt.Printf("%s on %s\n", shard, node)
	}
	// Output:
	// refused: true
	// fenced: true
	// shard-1 on node-a
	// shard-2 on node-b
}

func ExampleWriter_AppendIf() {
	ctx, client := context.Background(), clientWithTopic("seats")
	defer client.Close()
	seats := must(client.Producer(ctx, "seats", nil)).Partition(0)
	table := must(client.Table(ctx, "seats", 0, nil))
	read := must(table.State()).Position
	for _, guest := range []string{"first", "second"} {
		_, err := seats.AppendIf(ctx, read.Offset, quorum.Record{Key: []byte("1A"), Value: []byte(guest)})
		var failure *quorum.Error
		switch {
		case err == nil:
			fmt.Println(guest, "has the seat")
		case errors.Is(err, quorum.ErrUnknown):
			fmt.Println(guest, "must read the log to find out")
		case errors.As(err, &failure):
			fmt.Println(guest, "was refused with", failure.Reason)
		}
	}
	// Output:
	// first has the seat
	// second was refused with OFFSET_MISMATCH
}

// A reader that saves the position of its last entry continues without a gap or a repeat.
func ExampleFrom() {
	ctx, client := context.Background(), clientWithTopic("jobs")
	defer client.Close()
	jobs := must(client.Producer(ctx, "jobs", nil)).Partition(0)
	must(jobs.Append(ctx, quorum.Record{Value: []byte("build")}, quorum.Record{Value: []byte("test")}))

	var saved quorum.Position
	for range 2 {
		options := &quorum.TailOptions{Start: quorum.From(saved)}
		for entry, err := range client.Tail(ctx, "jobs", 0, options) {
			check(err)
			fmt.Printf("%s\n", entry.Value)
			saved = entry.Next
			break
		}
	}
	// Output:
	// build
	// test
}
