package main

// JetStream in the case `backlog` of ./dev bench. Each partition is a stream.

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// A batch of Quorum's consumer has at most so many records, and stores one position.
const batchRecords = 1000

func fillStreams(addresses []string, streams, records int) {
	var filling sync.WaitGroup
	var left atomic.Int64
	left.Store(int64(records))
	for _, write := range streamWriters(addresses, "backlog", streams) {
		filling.Go(func() {
			for count := batchRecords; count == batchRecords; {
				count = int(min(batchRecords, max(0, left.Add(-batchRecords)+batchRecords)))
				must(0, write(count))
			}
		})
	}
	filling.Wait()
}

// drainStream reads a stream with a durable pull consumer, which acknowledges once per batch.
func drainStream(js jetstream.JetStream, stream, group string) int64 {
	ctx := context.Background()
	consumer := must(js.Consumer(ctx, stream, group))
	pending := int64(consumer.CachedInfo().NumPending)
	messages := must(consumer.Messages(jetstream.PullMaxMessages(2 * batchRecords)))
	defer messages.Stop()
	for number := int64(1); number <= pending; number++ {
		if message := must(messages.Next()); number == pending {
			must(0, message.DoubleAck(ctx))
		} else if number%batchRecords == 0 {
			must(0, message.Ack())
		}
	}
	return pending
}

// backlog takes "fill STREAMS RECORDS VALUE_BYTES", "create STREAMS GROUP", or "drain STREAMS
// GROUP", which prints the number of records.
func backlog(addresses, words []string) {
	streams := must(strconv.Atoi(words[1]))
	if words[0] == "fill" {
		valueSize = must(strconv.Atoi(words[3]))
		fillStreams(addresses, streams, must(strconv.Atoi(words[2])))
		return
	}
	js := must(jetstream.New(must(dialNats(addresses[0]))))
	if words[0] == "create" {
		for number := range streams {
			must(js.CreateConsumer(context.Background(), fmt.Sprint("backlog", number),
				jetstream.ConsumerConfig{Durable: words[2], AckPolicy: jetstream.AckAllPolicy,
					MaxAckPending: -1}))
		}
		// A new consumer may drop its first pull request, whose client then waits for 30 s.
		time.Sleep(time.Second)
		return
	}
	var draining sync.WaitGroup
	var records atomic.Int64
	for number := range streams {
		draining.Go(func() { records.Add(drainStream(js, fmt.Sprint("backlog", number), words[2])) })
	}
	draining.Wait()
	fmt.Println(records.Load())
}
