// A user's program. It sends records, and closes only its client.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	quorum "github.com/quorum-log/quorum/client/go"
)

func main() {
	ctx := context.Background()
	client, err := quorum.Connect(ctx, os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	producer, err := client.Producer(ctx, "orders", nil)
	if err != nil {
		log.Fatal(err)
	}
	for range 1000 {
		producer.Send(ctx, quorum.Record{Value: []byte("v")})
	}
	fmt.Println(client.Close())
}
