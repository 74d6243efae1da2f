// The Go library in the run `writers` of ./dev bench.
//
//	client_load HOST:PORT,... TOPIC CLIENT WRITERS WARMUP_SECONDS SECONDS
//
// Each writer puts one record after the other, and the writers take the partitions in turn. They
// share one Producer (the client "producer"), or the shards of one member ("shard"). The program
// prints "begin", "end" and a line of JSON, as quorum_bench does.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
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

type putter func(ctx context.Context, key string, value []byte) (quorum.Committed, error)

var nodes, topic = os.Args[1], os.Args[2]

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func producers(ctx context.Context) (putters []putter) {
	producer := must(must(quorum.Connect(ctx, nodes)).Producer(ctx, topic, nil))
	for partition := range producer.Partitions() {
		putters = append(putters, producer.Partition(partition).Put)
	}
	return putters
}

// shards returns when a new member owns all partitions. A put fails if it loses one of them.
func shards(ctx context.Context) (putters []putter) {
	client, owned := must(quorum.Connect(ctx, nodes)), make(chan *quorum.Shard)
	go func() {
		must(0, client.Lead(ctx, topic, func(ctx context.Context, shard *quorum.Shard) error {
			owned <- shard
			<-ctx.Done()
			return nil
		}))
	}()
	for range must(client.DescribeTopic(ctx, topic)).Partitions {
		putters = append(putters, (<-owned).Put)
	}
	return putters
}

// measure counts the puts that end in the measured part. The longest one may also end after it.
func measure(putters []putter, writers int, warmup, length time.Duration) map[string]any {
	// The keys and the size of the value are those of workload.h.
	keys := make([]string, 10_000)
	for i := range keys {
		keys[i] = fmt.Sprintf("k%07d", i)
	}
	var begun, over atomic.Bool
	var running sync.WaitGroup
	times, last := make([][]time.Duration, writers), make([]time.Duration, writers)
	for w := range writers {
		running.Go(func() {
			for n := w; !over.Load(); n += writers {
				value := make([]byte, 256)
				rand.Read(value)
				began := time.Now()
				must(putters[w%len(putters)](context.Background(), keys[n%len(keys)], value))
				if last[w] = time.Since(began); begun.Load() && !over.Load() {
					times[w] = append(times[w], last[w])
				}
			}
		})
	}
	time.Sleep(warmup)
	began := time.Now()
	begun.Store(true)
	fmt.Println("begin")
	time.Sleep(length)
	over.Store(true)
	seconds := time.Since(began).Seconds()
	fmt.Println("end")
	running.Wait()
	all := slices.Concat(times...)
	if slices.Sort(all); len(all) == 0 {
		log.Fatal("no put has ended in time")
	}
	ms := func(percent int) float64 { return all[(len(all)-1)*percent/100].Seconds() * 1000 }
	return map[string]any{"seconds": seconds, "calls": len(all), "records": len(all), "errors": 0,
		"p50_ms": ms(50), "p99_ms": ms(99), "max_ms": max(ms(100), slices.Max(last).Seconds()*1000)}
}

func main() {
	ctx, writers := context.Background(), must(strconv.Atoi(os.Args[4]))
	var putters []putter
	switch os.Args[3] {
	case "producer":
		putters = producers(ctx)
	case "shard":
		putters = shards(ctx)
	default:
		log.Fatalf("%q is no client", os.Args[3])
	}
	warmup := must(time.ParseDuration(os.Args[5] + "s"))
	length := must(time.ParseDuration(os.Args[6] + "s"))
	must(0, json.NewEncoder(os.Stdout).Encode(measure(putters, writers, warmup, length)))
	// The benchmark reads the costs of this process after "end", so the process must still exist.
	_, _ = os.Stdin.Read(make([]byte, 1))
}
