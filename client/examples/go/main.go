// A controller that decides on which node each shard lives, and stores each decision once.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"

	quorum "github.com/quorum-log/quorum/client/go"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: controller HOST:PORT,... TOPIC SHARDS")
	}
	topic, partition, shards := os.Args[2], uint32(0), must(strconv.Atoi(os.Args[3]))
	connection := must(quorum.Dial(os.Args[1],
		quorum.WithTLSDir(os.Getenv("QUORUM_TLS_DIR")),
		quorum.WithTLSServerName(os.Getenv("QUORUM_TLS_SERVER_NAME")),
		quorum.WithTokenFile(os.Getenv("QUORUM_TOKEN_FILE"))))
	ctx, stub := context.Background(), pb.NewLogServiceClient(connection)
	// From here on, the log refuses every append of a predecessor, even if it was sent before.
	me := must(quorum.Retry(ctx, stub.InitProducer, &pb.InitProducerRequest{
		Name: "controller", Topic: topic, Partition: &partition}))
	sequence := int64(0)
	decide := func(key, value string) int64 {
		// With the stamp, the log has the record only once, even if the append is repeated.
		answer := must(quorum.Retry(ctx, stub.Append, &pb.AppendRequest{
			Topic: topic, Partition: &partition, TopicId: me.TopicId,
			Records: []*pb.Record{{Key: []byte(key), Value: []byte(value)}},
			Producer: &pb.ProducerStamp{ProducerId: me.ProducerId,
				ProducerEpoch: me.ProducerEpoch, BaseSequence: &sequence}}))
		sequence++
		return answer.GetBaseOffset()
	}
	// All decisions of predecessors are in the log before the first record of this controller.
	start, state := decide("controller", "go"), map[string]string{}
	must(0, quorum.Follow(ctx, stub, topic, partition, 0, func(at int64, record *pb.Record) bool {
		state[string(record.Key)] = string(record.Value)
		return at < start
	}))
	fmt.Println("in charge, knows", len(state)-1, "decisions")
	for shard := 0; shard < shards; shard++ {
		key := fmt.Sprint("shard-", shard)
		if _, decided := state[key]; !decided {
			decide(key, fmt.Sprint("node-", shard%3))
		}
	}
	fmt.Println("decided", sequence-1)
}
