// Command deploy takes the lock "deploy" in the topic "live", and writes a key under it.
//
// usage: deploy HOST:PORT,...
package main

import (
	"context"
	"log"
	"os"

	quorum "github.com/quorum-log/quorum/client/go"
)

func deploy(ctx context.Context, client *quorum.Client) error {
	kv := client.KV("live")
	return kv.Lock(ctx, "deploy", nil, func(ctx context.Context, lock *quorum.Lock) error {
		release := quorum.Put{Key: "release", Value: []byte("v2")}
		_, err := lock.Txn(ctx, quorum.Txn{Puts: []quorum.Put{release}}) // refused if the lock is lost
		return err
	})
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: deploy HOST:PORT,...")
	}
	ctx := context.Background()
	client, err := quorum.Connect(ctx, os.Args[1])
	if err == nil {
		err = deploy(ctx, client)
	}
	if err != nil {
		log.Fatal(err)
	}
}
