// Command controlplane is the reconciler of a control plane. The key TENANT/NAME of the topic
// "tenants" is an object, such as {"spec":"small"}. The reconciler writes the spec into the file
// DIRECTORY/TENANT.NAME, and reports it as the object's status. Any number of copies share the
// tenants.
//
// usage: controlplane HOST:PORT,... MEMBER DIRECTORY
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
)

var isObject = regexp.MustCompile(`^[a-z0-9-]+/[a-z0-9-]+$`).MatchString

// reconcile makes the file match the object. It is safe to repeat this at any time.
func reconcile(ctx context.Context, directory string, shard *quorum.Shard, key string) error {
	old, found := shard.Table().Get(key)
	if !found || !shard.Held() {
		return nil
	}
	var fields map[string]any
	err := json.Unmarshal(old, &fields)
	spec, hasSpec := fields["spec"].(string)
	if err != nil || !hasSpec {
		return errors.New("the object has no spec")
	}
	file := filepath.Join(directory, strings.ReplaceAll(key, "/", "."))
	if fields["deleting"] == true {
		if err := os.Remove(file); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		if _, err = shard.CompareAndDelete(ctx, key, old); err == nil { // the key outlives the file
			fmt.Printf("%s: deleted\n", key)
		}
		return err
	}
	if err := os.WriteFile(file, []byte(spec), 0o666); err != nil || fields["status"] == spec {
		return err
	}
	fields["status"] = spec
	value, _ := json.Marshal(fields)
	// Unlike Put, this erases no write of the API.
	if _, err = shard.CompareAndSet(ctx, key, old, value); err == nil {
		fmt.Printf("%s: ready with %s\n", key, spec)
	}
	return err
}

// queue is the set of a partition's keys that need a look.
type queue struct {
	keys   sync.Map
	filled chan struct{}
}

func (q *queue) add(key string) {
	q.keys.Store(key, nil)
	select {
	case q.filled <- struct{}{}:
	default:
	}
}

type retry struct {
	pause time.Duration
	timer *time.Timer
}

// control runs while this copy owns the shard.
func control(ctx context.Context, directory string, shard *quorum.Shard, q *queue) error {
	for key := range shard.Table().All() {
		q.add(key)
	}
	for retries := map[string]retry{}; ctx.Err() == nil; {
		for queued := range q.keys.Range {
			key := queued.(string)
			q.keys.Delete(key)
			last, failedBefore := retries[key]
			if delete(retries, key); failedBefore {
				last.timer.Stop()
			}
			switch err := reconcile(ctx, directory, shard, key); {
			case err == nil, errors.Is(err, quorum.ErrConflict): // the API's change queues the key again
			case errors.Is(err, quorum.ErrRefused), errors.Is(err, quorum.ErrUnknown):
				return err
			default:
				pause := min(max(2*last.pause, 100*time.Millisecond), 5*time.Second)
				retries[key] = retry{pause, time.AfterFunc(pause, func() { q.add(key) })}
				fmt.Printf("%s: failed, will retry: %v\n", key, err)
			}
		}
		select {
		case <-q.filled:
		case <-ctx.Done():
		}
	}
	return nil
}

func lead(ctx context.Context, client *quorum.Client, member, directory string) error {
	var queues sync.Map
	queueOf := func(partition uint32) *queue {
		q, _ := queues.LoadOrStore(partition, &queue{filled: make(chan struct{}, 1)})
		return q.(*queue)
	}
	options := &quorum.LeadOptions{Member: member, RestartOnError: true,
		Table: func(partition uint32) quorum.TableOptions {
			q := queueOf(partition)
			return quorum.TableOptions{Keep: isObject, OnChange: func(key string, _ []byte) { q.add(key) }}
		}}
	return client.LeadWith(ctx, "tenants", options, func(ctx context.Context, s *quorum.Shard) error {
		return control(ctx, directory, s, queueOf(s.Partition()))
	})
}

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: controlplane HOST:PORT,... MEMBER DIRECTORY")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := quorum.Connect(ctx, os.Args[1])
	if err == nil {
		err = lead(ctx, client, os.Args[2], os.Args[3])
	}
	if err != nil {
		log.Fatal(err)
	}
}
