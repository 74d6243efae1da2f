// The clients in the runs `replays` and `backups` of ./dev bench, with plain stubs. Each calls one
// node, and prints its result as one line of JSON.
//
//	disk_load fill    HOST:PORT PARTITIONS BATCHES VALUE_BYTES TOPIC...
//	disk_load replay  HOST:PORT PARTITIONS TOPIC
//	disk_load readers HOST:PORT PARTITIONS TOPIC READERS SECONDS
//	disk_load lagging HOST:PORT PARTITIONS TOPIC FILLER_TOPIC PID PID
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

const (
	valueBytes, keys = 1000, 100
	fillers          = 32
	readersWarmup    = 2 * time.Second
	// A p99 needs so many calls. A node that starves its followers ends the measurement earlier.
	laggingCalls, laggingTimeMax = 1000, 30 * time.Second
	// Two such values are more than the node's cache holds.
	fillerBytes = 600_000
)

var ctx = context.Background()

type figures map[string]any

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func random(size int) []byte {
	value := make([]byte, size)
	rand.Read(value)
	return value
}

// connect opens a new connection.
func connect() pb.LogServiceClient {
	return pb.NewLogServiceClient(must(quorum.Dial(os.Args[2], quorum.WithDirect())))
}

// failures counts failed calls.
type failures struct {
	mutex sync.Mutex
	count int
	first string
}

func (f *failures) note(err error) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if err != nil {
		if f.count++; f.count == 1 {
			f.first = err.Error()
		}
	}
}

// appendToAll gives each partition one batch of one record.
func appendToAll(
	node pb.LogServiceClient, topics []string, partitions uint32, number, size int,
) error {
	request := &pb.AppendBatchRequest{}
	for _, topic := range topics {
		entry := &pb.AppendBatchRequest_Topic{Topic: topic}
		for partition := range partitions {
			record := &pb.Record{Key: fmt.Append(nil, number%keys), Value: random(size)}
			entry.Partitions = append(entry.Partitions, &pb.AppendBatchRequest_Partition{
				Partition: &partition, Records: []*pb.Record{record}})
		}
		request.Topics = append(request.Topics, entry)
	}
	answer, err := node.AppendBatch(ctx, request)
	for _, topic := range answer.GetTopics() {
		for _, outcome := range topic.Partitions {
			if outcome.GetCommitted() == nil {
				return fmt.Errorf("append to %s: %v", topic.Topic, outcome)
			}
		}
	}
	return err
}

func fill(topics []string, partitions uint32, batches, size int) figures {
	node := connect()
	// The node may not know a new topic yet.
	for end := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		err := appendToAll(node, topics, partitions, 0, size)
		if err == nil {
			break
		}
		if time.Now().After(end) {
			log.Fatal(err)
		}
	}
	var writers sync.WaitGroup
	for writer := range fillers {
		writers.Go(func() {
			for number := 1 + writer; number < batches; number += fillers {
				must(0, appendToAll(node, topics, partitions, number, size))
			}
		})
	}
	writers.Wait()
	return figures{}
}

// read replays a partition once, and adds the bytes of its values to `received` as they arrive.
func read(node pb.LogServiceClient, topic string, partition uint32, received *atomic.Int64) error {
	stream, err := node.Tail(ctx, &pb.TailRequest{Topic: topic, Partition: &partition, StaleOk: true,
		Start: &pb.TailRequest_Earliest{Earliest: true},
		End:   &pb.TailRequest_UntilHighWatermark{UntilHighWatermark: true}})
	for err == nil {
		var message *pb.TailResponse
		message, err = stream.Recv()
		for _, batch := range message.GetRecords().GetBatches() {
			received.Add(int64(len(batch.Records[0].Value)))
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// replay reads one partition after the other.
func replay(topic string, partitions uint32) figures {
	var received atomic.Int64
	node, began := connect(), time.Now()
	for partition := range partitions {
		must(0, read(node, topic, partition, &received))
	}
	mb := float64(received.Load()) / 1e6
	return figures{"mb": mb, "mb_per_second": mb / time.Since(began).Seconds()}
}

// readers repeat their replays, each on a connection of its own. The function prints "ready" when
// it has measured their rate. It counts their errors until the end of its input.
func readers(topic string, partitions uint32, count int, length time.Duration) figures {
	var received atomic.Int64
	var failed failures
	for reader := range uint32(count) {
		go func() {
			for node := connect(); ; {
				if err := read(node, topic, reader%partitions, &received); err != nil {
					failed.note(err)
					time.Sleep(time.Second)
				}
			}
		}()
	}
	time.Sleep(readersWarmup)
	before, began := received.Load(), time.Now()
	time.Sleep(length)
	rate := float64(received.Load()-before) / 1e6 / time.Since(began).Seconds()
	fmt.Println("ready")
	must(io.Copy(io.Discard, os.Stdin))
	failed.mutex.Lock()
	defer failed.mutex.Unlock()
	return figures{"mb_per_second": rate, "reader_errors": failed.count,
		"first_reader_error": failed.first}
}

// lagging measures appends that commit only after the leader has read its log for a follower. The
// two followers are frozen in turns, so the one that runs lacks the last turn's batches. The filler
// has evicted those from the leader's cache.
func lagging(topic string, partitions uint32, filler string, frozen, running int) figures {
	node := connect()
	var failed failures
	var times []time.Duration
	eviction := &pb.AppendRequest{Topic: filler, Partition: new(uint32),
		Records: []*pb.Record{{Value: random(fillerBytes)}, {Value: random(fillerBytes)}}}
	record := []*pb.Record{{Value: random(valueBytes)}}

	fmt.Println("begin")
	must(0, syscall.Kill(frozen, syscall.SIGSTOP))
	for began := time.Now(); len(times) < laggingCalls && time.Since(began) < laggingTimeMax; {
		// The first batches answer the frozen follower's parked Fetch, so these do not reach it.
		for range 2 {
			failed.note(appendToAll(node, []string{topic}, partitions, 0, valueBytes))
		}
		must(node.Append(ctx, eviction))
		frozen, running = running, frozen
		must(0, syscall.Kill(frozen, syscall.SIGSTOP))
		must(0, syscall.Kill(running, syscall.SIGCONT))
		turn, thawed := make([]time.Duration, partitions), time.Now()
		var calls sync.WaitGroup
		for partition := range partitions {
			calls.Go(func() {
				_, err := node.Append(ctx, &pb.AppendRequest{Topic: topic, Partition: &partition,
					Records: record, NoForward: true})
				failed.note(err)
				turn[partition] = time.Since(thawed)
			})
		}
		calls.Wait()
		times = append(times, turn...)
	}
	must(0, syscall.Kill(frozen, syscall.SIGCONT))
	fmt.Println("end")

	slices.Sort(times)
	ms := func(percent int) float64 { return times[(len(times)-1)*percent/100].Seconds() * 1000 }
	return figures{"calls": len(times), "p50_ms": ms(50), "p99_ms": ms(99),
		"errors": failed.count, "first_error": failed.first}
}

func run(verb string, partitions uint32, words []string) figures {
	number := func(index int) int { return must(strconv.Atoi(words[index])) }
	switch verb {
	case "fill":
		return fill(words[2:], partitions, number(0), number(1))
	case "replay":
		return replay(words[0], partitions)
	case "readers":
		return readers(words[0], partitions, number(1), must(time.ParseDuration(words[2]+"s")))
	case "lagging":
		return lagging(words[0], partitions, words[1], number(2), number(3))
	}
	log.Fatalf("unknown verb %q", verb)
	return nil
}

func main() {
	result := run(os.Args[1], uint32(must(strconv.Atoi(os.Args[3]))), os.Args[4:])
	must(0, json.NewEncoder(os.Stdout).Encode(result))
}
