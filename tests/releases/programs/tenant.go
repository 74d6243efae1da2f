// A user's program. It does the same as tenant.py.
package main

import (
	"context"
	"fmt"
	"log"
	"maps"
	"os"
	"slices"

	quorum "github.com/quorum-log/quorum/client/go"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func printValues(call string, entries ...quorum.KeyEntry) {
	for _, entry := range entries {
		call += " " + string(entry.Value)
	}
	fmt.Println(call)
}

func change(ctx context.Context, kv *quorum.KV, version string) {
	must(kv.Txn(ctx, quorum.Txn{
		Conditions: []quorum.Condition{{Key: "acme/db1", IfVersion: version}},
		Puts: []quorum.Put{
			{Key: "acme/db1", Value: []byte("large")}, {Key: "acme/db1/status", Value: []byte("ready")}},
	}))
	must(0, kv.Lock(ctx, "acme/lock", nil, func(ctx context.Context, lock *quorum.Lock) error {
		puts := []quorum.Put{{Key: "acme/db2", Value: []byte("locked")}}
		_, err := lock.Txn(ctx, quorum.Txn{Puts: puts})
		return err
	}))
	entry, _, err := kv.Get(ctx, "acme/db1")
	printValues("get", must(entry, err))
	printValues("list", must(kv.List(ctx, "acme/"))...)
}

func useKV(ctx context.Context, kv *quorum.KV) {
	first := must(kv.Put(ctx, "acme/db1", []byte("new"), nil))
	must(kv.Put(ctx, "acme2/db1", []byte("other"), nil))
	changed := false
	for changes, err := range kv.Watch(ctx, "acme/db") {
		rows := must(changes, err).Rows
		if _, found := rows["acme/db2"]; found {
			var entries []quorum.KeyEntry
			for _, key := range slices.Sorted(maps.Keys(rows)) {
				entries = append(entries, rows[key])
			}
			printValues("watch", entries...)
			return
		}
		if !changed {
			changed = true
			change(ctx, kv, first.Version)
		}
	}
}

func outcome(result string, err error) string {
	if err != nil {
		return quorum.Reason(err)
	}
	return result
}

func main() {
	ctx := context.Background()
	client := must(quorum.Connect(ctx, os.Args[1]))
	defer client.Close()
	useKV(ctx, client.KV("live"))
	producer := must(client.Producer(ctx, "plain", nil))
	for _, key := range []string{"acme/db1", "acme"} {
		state, err := client.Get(ctx, "plain", key, nil)
		read := outcome(string(state.Value), err)
		committed, err := producer.Put(ctx, key, []byte("after"))
		fmt.Println(key, read, outcome(fmt.Sprint("partition=", committed.Partition), err))
	}
}
