// The Go client in the run `consumers` of ./dev bench.
//
//	consume_load HOST:PORT,... TOPIC fill RECORDS VALUE_BYTES
//	consume_load HOST:PORT,... TOPIC feed
//	consume_load HOST:PORT,... TOPIC drain GROUP
//	consume_load HOST:PORT,... TOPIC member GROUP NAME
//
// The functions of these names say what they do.
package main

import (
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

const feedPeriod = 20 * time.Millisecond

var ctx, nodes, topic = context.Background(), os.Args[1], os.Args[2]

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func connect() *quorum.Client { return must(quorum.Connect(ctx, nodes)) }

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

// feed keeps appending to every partition.
func feed() {
	producer := must(connect().Producer(ctx, topic, nil))
	for range time.Tick(feedPeriod) {
		for partition := range producer.Partitions() {
			producer.Partition(partition).Send(ctx, quorum.Record{Value: []byte("v")})
		}
	}
}

func consume(group string, options *quorum.ConsumeOptions, handle func(quorum.Batch)) {
	must(0, connect().Consume(ctx, topic, group, options,
		func(_ context.Context, batch quorum.Batch) error {
			handle(batch)
			return nil
		}))
}

// drain reads all partitions to their ends, and prints the number of records.
func drain(group string) {
	var records atomic.Int64
	consume(group, &quorum.ConsumeOptions{UntilEnd: true},
		func(batch quorum.Batch) { records.Add(int64(len(batch.Entries))) })
	fmt.Println(records.Load())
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

func main() {
	switch verb, rest := os.Args[3], os.Args[4:]; verb {
	case "fill":
		fill(must(strconv.Atoi(rest[0])), must(strconv.Atoi(rest[1])))
	case "feed":
		feed()
	case "drain":
		drain(rest[0])
	case "member":
		member(rest[0], rest[1])
	default:
		log.Fatalf("%q is no verb", verb)
	}
}
