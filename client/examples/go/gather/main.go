// Appends each line of the input once. Lines gather while a request is on its way.
package main

import (
	"bufio"
	"context"
	"io"
	"log"
	"os"

	quorum "github.com/quorum-log/quorum/client/go"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func readLines(lines chan<- *pb.Record) {
	input := bufio.NewScanner(os.Stdin)
	for input.Scan() {
		lines <- &pb.Record{Value: []byte(input.Text())}
	}
	must(0, input.Err())
	close(lines)
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: gather HOST:PORT,... TOPIC")
	}
	// With windows of a fixed size, gRPC for Go sends no ping with each answer.
	stub := pb.NewLogServiceClient(must(quorum.Dial(os.Args[1],
		grpc.WithInitialWindowSize(1<<20), grpc.WithInitialConnWindowSize(4<<20))))
	ctx, topic, partition, sequence := context.Background(), os.Args[2], uint32(0), int64(0)
	me := must(quorum.Retry(ctx, stub.InitProducer, &pb.InitProducerRequest{}))
	stamp := &pb.ProducerStamp{
		ProducerId: me.ProducerId, ProducerEpoch: me.ProducerEpoch, BaseSequence: &sequence}
	lines := make(chan *pb.Record, 1000)
	go readLines(lines)
	var stream pb.LogService_AppendStreamClient
	broken := io.EOF
	for first := range lines {
		records := []*pb.Record{first}
		for size := len(first.Value); len(lines) > 0 && len(records) < 1000 && size < 1<<20; {
			records = append(records, <-lines)
			size += len(records[len(records)-1].Value)
		}
		if broken != nil {
			stream, broken = stub.AppendStream(ctx)
		}
		var answer *pb.AppendBatchResponse
		if broken == nil {
			// If the stream has ended, Recv tells why.
			_ = stream.Send(&pb.AppendBatchRequest{Topics: []*pb.AppendBatchRequest_Topic{{
				Topic: topic, Partitions: []*pb.AppendBatchRequest_Partition{{
					Partition: &partition, Records: records, Producer: stamp}}}}})
			answer, broken = stream.Recv()
		}
		// The stamp makes it safe to send the batch again, even if it is in the log.
		if broken != nil || answer.Topics[0].Partitions[0].GetCommitted() == nil {
			must(quorum.Retry(ctx, stub.Append, &pb.AppendRequest{
				Topic: topic, Partition: &partition, Records: records, Producer: stamp}))
		}
		sequence += int64(len(records))
	}
}
