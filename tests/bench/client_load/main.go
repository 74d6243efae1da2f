// Quorum's Go library in ./dev bench. It shares loop.Serve with the peers' client.
//
//	client_load HOST:PORT,... [VALUE_BYTES | FILE_OF_VALUES]
//
// With one address, all calls go to that node. The client of a load is "append" for unary calls,
// "go-producer" or "go-shard". Only the first two take several records in a call. Jobs bring their
// own values.
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"

	quorum "github.com/quorum-log/quorum/client/go"
	quorumv1 "github.com/quorum-log/quorum/client/go/quorum/v1"

	"quorum/bench/loop"
)

// The keys are those of tests/bench/workload.h.
var (
	keys   [10_000][]byte
	number atomic.Int64
	value  func() []byte
	ctx    = context.Background()
)

func nextKey() []byte { return keys[number.Add(1)%int64(len(keys))] }

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func appender(client *quorum.Client, topic string, partition uint32) loop.Write {
	stub := quorumv1.NewLogServiceClient(client.Conn())
	return func(records int) error {
		request := &quorumv1.AppendRequest{Topic: topic, Partition: &partition}
		for range records {
			request.Records = append(request.Records, &quorumv1.Record{Key: nextKey(), Value: value()})
		}
		_, err := stub.Append(ctx, request)
		return err
	}
}

func sender(writer *quorum.Writer) loop.Write {
	return func(records int) (err error) {
		sent := make([]*quorum.Pending, records)
		for i := range sent {
			sent[i] = writer.Send(ctx, quorum.Record{Key: nextKey(), Value: value()})
		}
		for _, pending := range sent {
			_, failure := pending.Wait(ctx)
			err = cmp.Or(err, failure)
		}
		return err
	}
}

func putter(shard *quorum.Shard) loop.Write {
	return func(int) error {
		_, err := shard.Put(ctx, string(nextKey()), value())
		return err
	}
}

func open(client *quorum.Client, target loop.Target) []loop.Write {
	writes := make([]loop.Write, target.Partitions)
	switch target.Client {
	case "append":
		for i := range writes {
			writes[i] = appender(client, target.Topic, uint32(i))
		}
	case "go-producer":
		producer := must(client.Producer(ctx, target.Topic, nil))
		for i := range writes {
			writes[i] = sender(producer.Partition(uint32(i)))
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
		for i := range writes {
			writes[i] = putter(<-owned)
		}
	default:
		log.Fatalf("%q is no client", target.Client)
	}
	return writes
}

func main() {
	if len(os.Args) != 2 && len(os.Args) != 3 {
		log.Fatal("usage: client_load HOST:PORT,... [VALUE_BYTES | FILE_OF_VALUES]")
	}
	var options []grpc.DialOption
	if !strings.Contains(os.Args[1], ",") {
		options = append(options, quorum.WithDirect())
	}
	client := must(quorum.Connect(ctx, os.Args[1], options...))
	value = must(loop.Values(append(os.Args, "256")[2]))
	for i := range keys {
		keys[i] = fmt.Appendf(nil, "k%07d", i)
	}
	jobs := library{client, map[string]*quorum.Producer{}, map[string]*quorum.KV{}}
	must(0, loop.Serve(os.Stdin, os.Stdout,
		func(target loop.Target) []loop.Write { return open(client, target) }, jobs.work))
}
