// The Go client in the runs `lead` and `tables` of ./dev bench.
//
//	lead_member HOST:PORT,... TOPIC create PARTITIONS
//	lead_member HOST:PORT,... TOPIC (bare | idle | once) NAME...
//
// The second form runs one member for each name, with a client of its own, until SIGTERM. A member
// prints "own NAME PARTITION NANOSECONDS" when it gets a shard, and the same line with "end" when
// it loses one. With "once", it first commits a record there. A bare member keeps no tables.
package main

import (
	"context"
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

// create returns when every partition has a leader.
func create(nodes, topic string, partitions uint32) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	client := must(quorum.Connect(ctx, nodes))
	// The owners are fenced, so a short grace is safe.
	options := &quorum.TopicOptions{Partitions: partitions, Replicas: 3,
		Config: map[string]string{"lead.grace.ms": "300"}}
	// The cluster may not count all its nodes yet, and a large topic may outlast one call.
	for {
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
	must(0, producer.Close(ctx))
}

func work(ctx context.Context, shard *quorum.Shard, manner, name string) error {
	if manner == "once" {
		// Put would also wait for the table. The append in hand is finished after a revoke.
		record, patient := quorum.Record{Key: []byte("k"), Value: []byte(name)}, context.Background()
		if _, err := shard.Send(patient, record).Wait(patient); err != nil {
			return err
		}
	}
	fmt.Println("own", name, shard.Partition(), time.Now().UnixNano())
	<-ctx.Done()
	fmt.Println("end", name, shard.Partition(), time.Now().UnixNano())
	return nil
}

func main() {
	nodes, topic, manner, rest := os.Args[1], os.Args[2], os.Args[3], os.Args[4:]
	if manner == "create" {
		create(nodes, topic, uint32(must(strconv.Atoi(rest[0]))))
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var members sync.WaitGroup
	for _, name := range rest {
		members.Go(func() {
			client := must(quorum.Connect(ctx, nodes))
			options := &quorum.LeadOptions{Member: name, NoTable: manner == "bare"}
			must(0, client.LeadWith(ctx, topic, options,
				func(ctx context.Context, s *quorum.Shard) error { return work(ctx, s, manner, name) }))
		})
	}
	members.Wait()
}
