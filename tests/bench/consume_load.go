// The Go client in the run `consumers` of ./dev bench.
//
//	consume_load HOST:PORT,... TOPIC fill RECORDS VALUE_BYTES
//	consume_load HOST:PORT,... TOPIC (feed | tail)
//	consume_load HOST:PORT,... TOPIC (drain | stuck | pause) GROUP
//	consume_load HOST:PORT,... TOPIC member GROUP NAME
//
// The functions of these names say what they do.
package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
)

const (
	feedPeriod = 20 * time.Millisecond
	// A member goes on for so long after a fault, so that a second pause shows too.
	aftermath = time.Second
)

var ctx, nodes, topic = context.Background(), os.Args[1], os.Args[2]

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func connect() *quorum.Client { return must(quorum.Connect(ctx, nodes)) }

func partitions(client *quorum.Client) uint32 {
	return must(client.DescribeTopic(ctx, topic)).Partitions
}

// fill spreads so many records evenly over the partitions.
func fill(records, valueBytes int) {
	producer := must(connect().Producer(ctx, topic, &quorum.ProducerOptions{Timeout: time.Minute}))
	const batchRecords = 100
	for sent := 0; sent < records; sent += batchRecords {
		values := make([]byte, min(batchRecords, records-sent)*valueBytes)
		rand.Read(values)
		var batch []quorum.Record
		for value := range slices.Chunk(values, valueBytes) {
			batch = append(batch, quorum.Record{Value: value})
		}
		producer.Partition(uint32(sent/batchRecords)%producer.Partitions()).Send(ctx, batch...)
	}
	must(0, producer.Close(ctx))
}

// feed keeps appending to every partition. Each value is the time at which it was sent.
func feed() {
	producer := must(connect().Producer(ctx, topic, nil))
	for now := range time.Tick(feedPeriod) {
		for partition := range producer.Partitions() {
			producer.Partition(partition).Send(ctx, quorum.Record{Value: fmt.Append(nil, now.UnixNano())})
		}
	}
}

// tail reads all partitions to their ends, and prints the number of records.
func tail() {
	client, records := connect(), 0
	tails := client.TailMany()
	for partition := range partitions(client) {
		tails.Add(topic, partition, &quorum.TailOptions{UntilEnd: true})
	}
	for entry, err := range tails.All(ctx) {
		must(entry, err)
		records++
	}
	fmt.Println(records)
}

func consume(group string, options *quorum.ConsumeOptions, handle func(quorum.Batch)) {
	must(0, connect().Consume(ctx, topic, group, options,
		func(_ context.Context, batch quorum.Batch) error {
			handle(batch)
			return nil
		}))
}

// drain does what tail does, as a member of a group.
func drain(group string) {
	var records atomic.Int64
	consume(group, &quorum.ConsumeOptions{UntilEnd: true},
		func(batch quorum.Batch) { records.Add(int64(len(batch.Entries))) })
	fmt.Println(records.Load())
}

// stuck prints a line for each partition, whose handler then never returns.
func stuck(group string) {
	consume(group, nil, func(quorum.Batch) {
		fmt.Println("stuck")
		select {}
	})
}

// member prints "own NAME PARTITION NANOSECONDS" at the first batch after each grant.
func member(group, name string) {
	var seen sync.Map
	consume(group, &quorum.ConsumeOptions{Member: name}, func(batch quorum.Batch) {
		if _, isKnown := seen.LoadOrStore(fmt.Sprint(batch.Partition, batch.Token), true); !isKnown {
			fmt.Println("own", name, batch.Partition, time.Now().UnixNano())
		}
	})
}

// pause needs a feed. It prints "silence" when all partitions flow, and the driver answers with a
// line when a node is silent. The result is the longest time between two batches of a partition.
func pause(group string) {
	count := partitions(connect())
	// The times at which each partition's last record was sent, and at which it was handled.
	sent, handled := make([]atomic.Int64, count), make([]time.Time, count)
	var mutex sync.Mutex
	var longest time.Duration
	go consume(group, nil, func(batch quorum.Batch) {
		mutex.Lock()
		defer mutex.Unlock()
		longest = max(longest, time.Since(handled[batch.Partition]))
		handled[batch.Partition] = time.Now()
		last := batch.Entries[len(batch.Entries)-1]
		sent[batch.Partition].Store(must(strconv.ParseInt(string(last.Value), 10, 64)))
	})
	longestUntilCurrent := func() (result time.Duration) {
		for mark, partition := time.Now().Add(aftermath), 0; partition < len(sent); partition++ {
			for sent[partition].Load() < mark.UnixNano() {
				time.Sleep(feedPeriod)
			}
		}
		mutex.Lock()
		defer mutex.Unlock()
		result, longest = longest, 0
		return result
	}
	longestUntilCurrent()
	fmt.Println("silence")
	must(bufio.NewReader(os.Stdin).ReadString('\n'))
	fmt.Printf("{\"ms\": %d}\n", longestUntilCurrent().Milliseconds())
}

func main() {
	switch verb, rest := os.Args[3], os.Args[4:]; verb {
	case "fill":
		fill(must(strconv.Atoi(rest[0])), must(strconv.Atoi(rest[1])))
	case "feed":
		feed()
	case "tail":
		tail()
	case "drain":
		drain(rest[0])
	case "stuck":
		stuck(rest[0])
	case "member":
		member(rest[0], rest[1])
	case "pause":
		pause(rest[0])
	default:
		log.Fatalf("%q is no verb", verb)
	}
}
