// Command pipeline writes each record of its input to its output exactly once, in upper case. Its
// copies share the partitions, of which both topics must have the same number. docs/consume.md has
// the rules.
//
// usage: pipeline HOST:PORT,... INPUT OUTPUT
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"log"
	"os"
	"os/signal"
	"syscall"

	quorum "github.com/quorum-log/quorum/client/go"
)

// No result may have this key.
const positionKey = "_position"

func run(ctx context.Context, client *quorum.Client, input, output string) error {
	options := &quorum.LeadOptions{
		Table: func(uint32) quorum.TableOptions {
			return quorum.TableOptions{Keep: func(key string) bool { return key == positionKey }}
		},
	}
	return client.LeadWith(ctx, output, options, func(ctx context.Context, shard *quorum.Shard) error {
		var tail quorum.TailOptions
		if stored, found := shard.Table().Get(positionKey); found {
			var position quorum.Position
			if err := json.Unmarshal(stored, &position); err != nil {
				return err
			}
			tail.Start = quorum.From(position)
		}
		for entry, err := range client.Tail(ctx, input, shard.Partition(), &tail) {
			if err != nil {
				return err
			}
			if entry.Next.Offset == 0 {
				log.Fatal("the input is compacted")
			}
			position, _ := json.Marshal(entry.Next)
			// One append: the log gets both records or neither.
			shard.Send(ctx, quorum.Record{Key: entry.Key, Value: bytes.ToUpper(entry.Value)},
				quorum.Record{Key: []byte(positionKey), Value: position})
		}
		return nil
	})
}

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: pipeline HOST:PORT,... INPUT OUTPUT")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := quorum.Connect(ctx, os.Args[1])
	if err == nil {
		err = run(ctx, client, os.Args[2], os.Args[3])
	}
	if err != nil {
		log.Fatal(err)
	}
}
