// The client in the run `locks` of ./dev bench: separate clients take one lock, with KV.Lock or
// with etcd's Mutex.
//
//	lock_load (quorum | etcd) TOPIC KEY HOST:PORT,... TURNS
//
// Each address gets one client. The output is a line of JSON.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// A locker runs a function under the lock.
type locker func(work func()) error

var ctx = context.Background()

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func connectQuorum(address, topic, key string) locker {
	kv := must(quorum.Connect(ctx, address, quorum.WithDirect())).KV(topic)
	_, _, err := kv.Get(ctx, key) // The node loads its table.
	check(err)
	return func(work func()) error {
		return kv.Lock(ctx, key, nil, func(context.Context, *quorum.Lock) error { work(); return nil })
	}
}

func connectEtcd(address, topic, key string) locker {
	client := must(clientv3.New(clientv3.Config{Endpoints: []string{address}}))
	mutex := concurrency.NewMutex(must(concurrency.NewSession(client)), topic+"/"+key)
	return func(work func()) error {
		check(mutex.Lock(ctx))
		work()
		return mutex.Unlock(ctx)
	}
}

// compete starts the loops, which run until the program ends. It reports each turn.
func compete(clients []locker) <-chan struct{} {
	turns := make(chan struct{}, len(clients))
	var inside atomic.Bool
	work := func() {
		if inside.Swap(true) {
			log.Fatal("two clients hold the lock")
		}
		turns <- struct{}{}
		inside.Store(false)
	}
	for _, lock := range clients {
		go func() {
			for {
				check(lock(work))
			}
		}()
	}
	return turns
}

func main() {
	connectors := map[string]func(address, topic, key string) locker{
		"quorum": connectQuorum, "etcd": connectEtcd}
	words := os.Args[1:]
	if len(words) != 5 || connectors[words[0]] == nil {
		log.Fatal("usage: lock_load (quorum | etcd) TOPIC KEY HOST:PORT,... TURNS")
	}
	var clients []locker
	for address := range strings.SplitSeq(words[3], ",") {
		clients = append(clients, connectors[words[0]](address, words[1], words[2]))
	}
	count, began, turns := must(strconv.Atoi(words[4])), time.Now(), compete(clients)
	for range count {
		<-turns
	}
	fmt.Printf("{\"turn_ms\": %f}\n", time.Since(began).Seconds()*1000/float64(count))
}
