// Quorum's client in the run `far` of ./dev bench. It shares loop.Serve with the peers' client.
//
//	far_load HOST:PORT VALUE_BYTES
//
// All calls go to that node. The client of a load is "append" for unary calls, "go-producer",
// "go-shard", or "read" for linearizable reads of one record.
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync/atomic"

	quorum "github.com/quorum-log/quorum/client/go"
	quorumv1 "github.com/quorum-log/quorum/client/go/quorum/v1"

	"quorum/bench/loop"
)

type putter func(ctx context.Context, key string, value []byte) (quorum.Committed, error)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func appender(client *quorum.Client, topic string, partition uint32) putter {
	stub := quorumv1.NewLogServiceClient(client.Conn())
	return func(ctx context.Context, key string, value []byte) (quorum.Committed, error) {
		_, err := stub.Append(ctx, &quorumv1.AppendRequest{Topic: topic, Partition: &partition,
			Records: []*quorumv1.Record{{Key: []byte(key), Value: value}}})
		return quorum.Committed{}, err
	}
}

func reader(client *quorum.Client, topic string) loop.Write {
	stub := quorumv1.NewLogServiceClient(client.Conn())
	request := &quorumv1.ReadRequest{Topic: topic, Partition: new(uint32), Linearizable: true,
		Start: &quorumv1.ReadRequest_Earliest{Earliest: true}, MaxRecords: new(int64(1))}
	return func() error {
		_, err := stub.Read(context.Background(), request)
		return err
	}
}

func open(ctx context.Context, client *quorum.Client, target loop.Target) []putter {
	putters := make([]putter, target.Partitions)
	switch target.Client {
	case "append":
		for i := range putters {
			putters[i] = appender(client, target.Topic, uint32(i))
		}
	case "go-producer":
		producer := must(client.Producer(ctx, target.Topic, nil))
		for i := range putters {
			putters[i] = producer.Partition(uint32(i)).Put
		}
	case "go-shard":
		owned := make(chan *quorum.Shard)
		go func() {
			log.Fatal(client.Lead(ctx, target.Topic, func(ctx context.Context, shard *quorum.Shard) error {
				owned <- shard
				<-ctx.Done()
				return nil
			}))
		}()
		for i := range putters {
			putters[i] = (<-owned).Put
		}
	default:
		log.Fatalf("%q is no client", target.Client)
	}
	return putters
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: far_load HOST:PORT VALUE_BYTES")
	}
	ctx := context.Background()
	client := must(quorum.Connect(ctx, os.Args[1], quorum.WithDirect()))
	value := make([]byte, must(strconv.Atoi(os.Args[2])))
	rand.Read(value)
	var number atomic.Int64
	must(0, loop.Serve(os.Stdin, os.Stdout, func(target loop.Target) (writes []loop.Write) {
		if target.Client == "read" {
			return []loop.Write{reader(client, target.Topic)}
		}
		for _, put := range open(ctx, client, target) {
			writes = append(writes, func() error {
				// The keys are those of tests/bench/workload.h.
				_, err := put(ctx, fmt.Sprintf("k%07d", number.Add(1)%10_000), value)
				return err
			})
		}
		return writes
	}))
}
