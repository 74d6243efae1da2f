package quorum_test

// This file needs no other, because tests/integration/clients/go_client_cases.py also runs it with
// the installed module.

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strconv"

	quorum "github.com/quorum-log/quorum/client/go"
	"github.com/quorum-log/quorum/client/go/quorumtest"
)

func deploy(ctx context.Context, client *quorum.Client) error {
	kv := client.KV("live")
	return kv.Lock(ctx, "deploy", nil, func(ctx context.Context, lock *quorum.Lock) error {
		color := quorum.Put{Key: "web/color", Value: []byte("blue")}
		_, err := lock.Txn(ctx, quorum.Txn{Puts: []quorum.Put{color}}) // only while we hold the lock
		return err
	})
}

func awaitColor(ctx context.Context, kv *quorum.KV) error {
	for changes, err := range kv.Watch(ctx, "web/") {
		if err != nil {
			return err
		}
		if color, found := changes.Rows["web/color"]; found {
			fmt.Printf("the color is %s\n", color.Value)
			break
		}
	}
	return nil
}

// countVisit counts once, also through a failover.
func countVisit(ctx context.Context, kv *quorum.KV) error {
	for {
		entry, _, err := kv.Get(ctx, "visits")
		if err != nil {
			return err
		}
		visits, _ := strconv.Atoi(string(entry.Value))
		unchanged := &quorum.PutOptions{If: quorum.IfVersion(entry.Version)}
		_, err = kv.Put(ctx, "visits", fmt.Append(nil, visits+1), unchanged)
		if !errors.Is(err, quorum.ErrConflict) {
			return err
		}
	}
}

func ExampleKV() {
	ctx := context.Background()
	node, err := quorumtest.Run(ctx)
	if err != nil {
		log.Panic(err)
	}
	defer node.Stop()
	client, err := quorum.Connect(ctx, node.Address)
	if err != nil {
		log.Panic(err)
	}
	defer client.Close()
	err = client.CreateTopic(ctx, "live", &quorum.TopicOptions{Config: map[string]string{
		"cleanup.policy": "compact", "key.partitioner": "murmur2", "key.leases": "true"}})
	if err = errors.Join(err, deploy(ctx, client)); err != nil {
		log.Panic(err)
	}
	kv := client.KV("live")
	fmt.Println(awaitColor(ctx, kv), countVisit(ctx, kv))
	// Output:
	// the color is blue
	// <nil> <nil>
}
