// Command scheduler gives each job to one worker. Any number of copies share the work, and
// docs/tutorial.md explains it. The key NAME is a job, and the key NAME/worker is its decision.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
)

const topic, suffix = "jobs", "/worker"

var workers = []string{"ant", "bee", "cat"}

// run is one copy of the scheduler. It hands its shards over when the context ends.
func run(ctx context.Context, client *quorum.Client, name string) error {
	options := &quorum.LeadOptions{Member: name, RestartOnError: true, LeaveOnHang: true}
	return client.LeadWith(ctx, topic, options, schedule)
}

// schedule runs while this copy owns the shard.
func schedule(ctx context.Context, shard *quorum.Shard) error {
	state, load := shard.Table(), map[string]int{}
	for key, worker := range state.All() {
		if strings.HasSuffix(key, suffix) {
			load[string(worker)]++
		}
	}
	log.Printf("shard %d: begins with token %+v and %v", shard.Partition(), shard.Token(), load)
	defer func() { log.Printf("shard %d: ends: %v", shard.Partition(), context.Cause(ctx)) }()
	for {
		changed := state.Changed()
		for job := range state.All() {
			if _, decided := state.Get(job + suffix); decided || strings.HasSuffix(job, suffix) {
				continue
			}
			worker := slices.MinFunc(workers, func(a, b string) int { return load[a] - load[b] })
			if _, err := shard.Put(ctx, job+suffix, []byte(worker)); err != nil {
				return err
			}
			load[worker]++
			log.Printf("shard %d: %s goes to %s", shard.Partition(), job, worker)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// submit makes twenty jobs a second. The key of a job chooses its shard.
func submit(ctx context.Context, client *quorum.Client) error {
	producer, err := client.Producer(ctx, topic, nil)
	if err != nil {
		return err
	}
	for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; {
		job := fmt.Append(nil, "job-", (<-tick).UnixMilli())
		producer.Send(context.Background(), quorum.Record{Key: job, Value: []byte("make coffee")})
	}
	return producer.Close(context.Background())
}

// await returns when exactly these copies share all shards evenly, and prints the shares.
func await(ctx context.Context, client *quorum.Client, names []string) error {
	for owners, err := range client.WatchOwners(ctx, topic, "") {
		if err != nil {
			return err
		}
		settled, report := len(owners.Members) == len(names) && len(owners.Unowned) == 0, ""
		for _, m := range owners.Members {
			extra := len(m.Shards) - int(owners.Partitions)/len(names)
			settled = settled && slices.Contains(names, m.ID) && (extra == 0 || extra == 1)
			shards := slices.Sorted(maps.Keys(m.Shards))
			report += fmt.Sprintf("%s owns %d: %v\n", m.ID, len(shards), shards)
		}
		if settled {
			fmt.Print(report)
			break
		}
	}
	return nil
}

// audit counts the decisions in the log. It fails while a job waits for one.
func audit(ctx context.Context, client *quorum.Client) error {
	owners, err := client.Owners(ctx, topic, "")
	if err != nil {
		return err
	}
	tails, records := client.TailMany(), map[string]int{}
	for partition := range owners.Partitions {
		tails.Add(topic, partition, &quorum.TailOptions{UntilEnd: true})
	}
	for entry, err := range tails.All(ctx) {
		if err != nil {
			return err
		}
		records[string(entry.Key)]++
	}
	var jobs [3]int // with no decision, with one, and with more
	for job := range records {
		if !strings.HasSuffix(job, suffix) {
			jobs[min(records[job+suffix], 2)]++
		}
	}
	if jobs[0] > 0 {
		return fmt.Errorf("%d jobs wait for a decision", jobs[0])
	}
	fmt.Printf("decided once: %d\ndecided twice: %d\n", jobs[1], jobs[2])
	return nil
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := quorum.Connect(ctx, cmp.Or(os.Getenv("QUORUM_BOOTSTRAP"), "127.0.0.1:7101"),
		quorum.WithTLSDir(os.Getenv("QUORUM_TLS_DIR")),
		quorum.WithTokenFile(os.Getenv("QUORUM_TOKEN_FILE")))
	switch words := os.Args[1:]; {
	case err != nil:
	case len(words) == 2 && words[0] == "run":
		err = run(ctx, client, words[1])
	case len(words) == 1 && words[0] == "submit":
		err = submit(ctx, client)
	case len(words) > 1 && words[0] == "await":
		err = await(ctx, client, words[1:])
	case len(words) == 1 && words[0] == "audit":
		err = audit(ctx, client)
	default:
		err = errors.New("usage: scheduler (run NAME | submit | await NAME... | audit)")
	}
	if err != nil {
		log.Fatal(err)
	}
}
