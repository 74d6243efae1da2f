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
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
)

// No result may have this key.
const positionKey = "_position"

var errCounts = errors.New("the topics need the same number of partitions")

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

// checkCounts fails if the copies would never read a partition of the input.
func checkCounts(ctx context.Context, client *quorum.Client, input, output string) error {
	from, err := client.DescribeTopic(ctx, input)
	if err != nil {
		return err
	}
	to, err := client.DescribeTopic(ctx, output)
	if err == nil && from.Partitions != to.Partitions {
		err = fmt.Errorf("%w: %s has %d, and %s has %d; add partitions to the smaller topic",
			errCounts, input, from.Partitions, output, to.Partitions)
	}
	return err
}

// runChecked compares the counts at the start and then periodically, because a topic may grow.
func runChecked(ctx context.Context, client *quorum.Client, input, output string) error {
	if err := checkCounts(ctx, client, input, output); err != nil {
		return err
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	go func() {
		for tick := time.Tick(5 * time.Second); ctx.Err() == nil; <-tick {
			// The pipeline outlasts an outage, and notices a deleted topic itself.
			if err := checkCounts(ctx, client, input, output); errors.Is(err, errCounts) {
				stop(err)
			}
		}
	}()
	err := run(ctx, client, input, output)
	if cause := context.Cause(ctx); errors.Is(cause, errCounts) {
		return cause
	}
	return err
}

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: pipeline HOST:PORT,... INPUT OUTPUT")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := quorum.Connect(ctx, os.Args[1])
	if err == nil {
		err = runChecked(ctx, client, os.Args[2], os.Args[3])
	}
	if err != nil {
		log.Fatal(err)
	}
}
