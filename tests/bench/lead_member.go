// The Go client in the run `lead` of ./dev bench.
//
//	lead_member HOST:PORT,... TOPIC create PARTITIONS MEGABYTES
//	lead_member HOST:PORT,... TOPIC (bare | idle | once | busy) NAME...
//
// The second form runs one member for each name, with a client of its own, until SIGTERM. A member
// appends nothing, one record to each shard, or one record after the other. It prints
// "own NAME PARTITION NANOSECONDS" at a shard's first commit, and later the same line with "end"
// and the time of its last commit. An idle member prints the time of the grant in both. So does a
// bare one, which also keeps no tables. A busy one also prints "joined NAME" when the coordinator
// knows it.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// create returns when every partition has a leader. The state has values of 1,000 bytes.
func create(nodes, topic string, partitions uint32, megabytes int) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	client := must(quorum.Connect(ctx, nodes))
	// The cluster may not count all its nodes yet, and a large topic may outlast one call.
	for options := (&quorum.TopicOptions{Partitions: partitions, Replicas: 3}); ; {
		err := client.CreateTopic(ctx, topic, options)
		if err == nil || errors.Is(err, quorum.ErrTopicExists) {
			break
		}
		if ctx.Err() != nil {
			log.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
	}
	producer := must(client.Producer(ctx, topic, &quorum.ProducerOptions{Timeout: 3 * time.Minute}))
	for partition := range partitions {
		producer.Partition(partition).Send(ctx, quorum.Record{Key: []byte("k"), Value: []byte("v")})
	}
	value := make([]byte, 1000)
	for i := range 1000 * megabytes {
		rand.Read(value)
		producer.Send(ctx, quorum.Record{Key: fmt.Append(nil, i), Value: value})
	}
	must(0, producer.Close(ctx))
}

func work(ctx context.Context, shard *quorum.Shard, manner, name string) error {
	var last time.Time
	for ctx.Err() == nil && (last.IsZero() || manner == "busy") {
		if manner == "once" || manner == "busy" {
			// Put would also wait for the table. The append in hand is finished after a revoke.
			record, patient := quorum.Record{Key: []byte("k"), Value: []byte(name)}, context.Background()
			if _, err := shard.Send(patient, record).Wait(patient); err != nil {
				return err
			}
		}
		first := last.IsZero()
		if last = time.Now(); first {
			fmt.Println("own", name, shard.Partition(), last.UnixNano())
		}
	}
	if <-ctx.Done(); !last.IsZero() {
		fmt.Println("end", name, shard.Partition(), last.UnixNano())
	}
	return nil
}

func reportJoin(client *quorum.Client, topic, name string) {
	for owners, err := range client.WatchOwners(context.Background(), topic, "") {
		for _, member := range must(owners, err).Members {
			if member.ID == name {
				fmt.Println("joined", name)
				return
			}
		}
	}
}

func main() {
	nodes, topic, manner, rest := os.Args[1], os.Args[2], os.Args[3], os.Args[4:]
	if manner == "create" {
		create(nodes, topic, uint32(must(strconv.Atoi(rest[0]))), must(strconv.Atoi(rest[1])))
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var members sync.WaitGroup
	for _, name := range rest {
		members.Go(func() {
			client := must(quorum.Connect(ctx, nodes))
			if manner == "busy" {
				go reportJoin(client, topic, name)
			}
			options := &quorum.LeadOptions{Member: name, NoTable: manner == "bare"}
			must(0, client.LeadWith(ctx, topic, options,
				func(ctx context.Context, s *quorum.Shard) error { return work(ctx, s, manner, name) }))
		})
	}
	members.Wait()
}
