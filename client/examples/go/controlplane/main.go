// Command controlplane is the reconciler of a control plane. The key TENANT/NAME of the topic
// "tenants" is an object, such as {"spec":"small"}. The reconciler writes the spec into the file
// DIRECTORY/TENANT.NAME and into the child TENANT/NAME/machine, and reports it as the object's
// status. Any number of copies share the tenants.
//
// usage: controlplane HOST:PORT,... MEMBER DIRECTORY [TLS_DIRECTORY]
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
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"

	quorum "github.com/quorum-log/quorum/client/go"
	"google.golang.org/grpc"
)

// A shard reconciles so many objects at a time.
const workers = 16

const childSuffix = "/machine"

var isObject = regexp.MustCompile(`^[a-z0-9-]+/[a-z0-9-]+$`).MatchString

// objectOf returns the key of a child's parent, and any other key unchanged.
func objectOf(key string) string {
	if parent := strings.TrimSuffix(key, childSuffix); isObject(parent) {
		return parent
	}
	return key
}

// updateChild gives the child the spec of its parent. Another controller writes its other fields.
func updateChild(ctx context.Context, shard *quorum.Shard, key, spec string, old []byte) error {
	child := key + childSuffix
	oldChild, found := shard.Table().Get(child)
	fields := map[string]json.RawMessage{}
	if found && (json.Unmarshal(oldChild, &fields) != nil || fields == nil) {
		return errors.New("the child is no JSON object")
	}
	var has any
	if json.Unmarshal(fields["spec"], &has) == nil && has == spec {
		return nil
	}
	fields["spec"], _ = json.Marshal(spec)
	value, _ := json.Marshal(fields)
	_, err := shard.Txn(ctx, quorum.Txn{
		// A nil value means that the key is absent.
		Conditions: []quorum.Condition{{Key: key, IfValue: old}, {Key: child, IfValue: oldChild}},
		Puts:       []quorum.Put{{Key: child, Value: value}},
	})
	return err
}

// reconcile makes the file match the object. It is safe to repeat this at any time.
func reconcile(ctx context.Context, directory string, shard *quorum.Shard, key string) error {
	old, found := shard.Table().Get(key)
	if !found || !shard.Held() {
		return nil
	}
	var fields map[string]json.RawMessage // unlike any, this rounds no number of the API
	var spec *string
	if json.Unmarshal(old, &fields) != nil || json.Unmarshal(fields["spec"], &spec) != nil ||
		spec == nil {
		return errors.New("the object has no spec")
	}
	file := filepath.Join(directory, strings.ReplaceAll(key, "/", "."))
	if string(fields["deleting"]) == "true" {
		if err := os.Remove(file); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		_, err := shard.Txn(ctx, quorum.Txn{ // the keys outlive the file
			Conditions: []quorum.Condition{{Key: key, IfValue: old}},
			Deletes:    []string{key + childSuffix, key},
		})
		if err == nil {
			fmt.Printf("%s: deleted\n", key)
		}
		return err
	}
	err := os.WriteFile(file, []byte(*spec), 0o666)
	if err == nil {
		err = updateChild(ctx, shard, key, *spec, old)
	}
	if err != nil || bytes.Equal(fields["status"], fields["spec"]) {
		return err
	}
	fields["status"] = fields["spec"]
	value, _ := json.Marshal(fields)
	// Unlike Put, this erases no write of the API.
	if _, err = shard.CompareAndSet(ctx, key, old, value); err == nil {
		fmt.Printf("%s: ready with %s\n", key, *spec)
	}
	return err
}

// work reconciles one object after the other, until the shard ends. Fencing and an unknown outcome
// end the shard, and with it the context. Any other error belongs to its object.
func work(ctx context.Context, directory string, shard *quorum.Shard, q *queue) {
	for key, ok := q.take(ctx); ok; key, ok = q.take(ctx) {
		err := reconcile(ctx, directory, shard, key)
		// After a conflict, the other writer's change queues the key again.
		failed := err != nil && !errors.Is(err, quorum.ErrConflict) && shard.Held()
		if failed {
			fmt.Printf("%s: failed, will retry: %v\n", key, err)
		}
		q.finish(key, failed)
	}
}

// control runs while this copy owns the shard.
func control(ctx context.Context, directory string, shard *quorum.Shard, q *queue) {
	for key := range shard.Table().All() {
		q.add(objectOf(key))
	}
	var group sync.WaitGroup
	for range workers {
		group.Go(func() { work(ctx, directory, shard, q) })
	}
	group.Wait() // no worker may run beside those of the partition's next shard
	if cause := context.Cause(ctx); !errors.Is(cause, quorum.ErrRevoked) {
		log.Printf("the shard tenants:%d has ended: %v", shard.Partition(), cause)
	}
}

func lead(ctx context.Context, client *quorum.Client, member, directory string) error {
	var queues sync.Map
	queueOf := func(partition uint32) *queue {
		q, _ := queues.LoadOrStore(partition, newQueue())
		return q.(*queue)
	}
	options := &quorum.LeadOptions{Member: member, RestartOnError: true,
		Table: func(partition uint32) quorum.TableOptions {
			q := queueOf(partition)
			return quorum.TableOptions{
				Keep:     func(key string) bool { return isObject(objectOf(key)) },
				OnChange: func(key string, _ []byte) { q.add(objectOf(key)) },
			}
		}}
	return client.LeadWith(ctx, "tenants", options, func(ctx context.Context, s *quorum.Shard) error {
		control(ctx, directory, s, queueOf(s.Partition()))
		return nil
	})
}

func main() {
	var options []grpc.DialOption
	if len(os.Args) == 5 {
		options = append(options, quorum.WithTLSDir(os.Args[4]))
	} else if len(os.Args) != 4 {
		log.Fatal("usage: controlplane HOST:PORT,... MEMBER DIRECTORY [TLS_DIRECTORY]")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := quorum.Connect(ctx, os.Args[1], options...)
	if err == nil {
		err = lead(ctx, client, os.Args[2], os.Args[3])
	}
	if err != nil {
		log.Fatal(err)
	}
}
