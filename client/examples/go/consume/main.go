// Command consume prints the records of the topic "orders", as a member of the group "billing".
//
// usage: consume HOST:PORT,...
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	quorum "github.com/quorum-log/quorum/client/go"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: consume HOST:PORT,...")
	}
	client, err := quorum.Connect(context.Background(), os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	charge := func(_ context.Context, batch quorum.Batch) error {
		for _, entry := range batch.Entries {
			fmt.Printf("%s\n", entry.Value)
		}
		return nil // stores the position behind the batch
	}
	// A signal lets running batches finish.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := client.Consume(ctx, "orders", "billing", nil, charge); err != nil {
		log.Fatal(err)
	}
}
