// Prints the key of each record of a partition, through the Go module (polyglot_test.py).
//
// usage: go_follow HOST:PORT,... TOPIC
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	quorum "github.com/quorum-log/quorum/client/go"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

func main() {
	connection, err := quorum.Dial(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	visit := func(_ int64, record *pb.Record) bool {
		fmt.Println(string(record.Key))
		return true
	}
	stub := pb.NewLogServiceClient(connection)
	log.Fatal(quorum.Follow(context.Background(), stub, os.Args[2], 0, 0, visit))
}
