// Command lead is the smallest controller. Its copies share the partitions of the topic
// "orders", and make one decision in each.
//
// usage: lead HOST:PORT,...
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"

	quorum "github.com/quorum-log/quorum/client/go"
)

func control(ctx context.Context, client *quorum.Client) error {
	err := client.Lead(ctx, "orders", func(ctx context.Context, shard *quorum.Shard) (err error) {
		state := shard.Table() // already holds every decision of earlier owners
		if _, decided := state.Get("k"); !decided {
			_, err = shard.Put(ctx, "k", []byte("v")) // once, and refused if we were replaced
		}
		if err == nil {
			<-ctx.Done() // revoked or lost
		}
		return err
	})
	return err
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: lead HOST:PORT,...")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := quorum.Connect(ctx, os.Args[1])
	if err == nil {
		err = control(ctx, client)
	}
	if err != nil {
		log.Fatal(err)
	}
}
