// The client in the run `locks` of ./dev bench: separate clients take one lock, with KV.Lock or
// with etcd's Mutex.
//
//	lock_load (quorum | etcd) TOPIC KEY turns HOST:PORT,... HOLD TURNS
//	lock_load (quorum | etcd) TOPIC KEY share HOST:PORT,... HOLD LENGTH
//	lock_load (quorum | etcd) TOPIC KEY order HOST:PORT,...
//	lock_load crowd FOLDER TOPIC HOST:PORT,...
//
// In the first three forms, each address gets one client. The output ends with a line of JSON.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"slices"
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

var ctx, input = context.Background(), bufio.NewReader(os.Stdin)

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// ask prints an event, and waits for a line from the driver.
func ask(event string) {
	fmt.Println(event)
	must(input.ReadString('\n'))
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

// compete starts the loops, which run until the program ends. It reports the client of each turn.
func compete(clients []locker, hold time.Duration) <-chan int {
	holders := make(chan int, len(clients))
	var inside atomic.Bool
	for number, lock := range clients {
		work := func() {
			if inside.Swap(true) {
				log.Fatal("two clients hold the lock")
			}
			time.Sleep(hold)
			holders <- number
			inside.Store(false)
		}
		go func() {
			for {
				check(lock(work))
			}
		}()
	}
	return holders
}

// turns lets the clients compete for so many turns.
func turns(clients []locker, words []string) any {
	hold, turns := must(time.ParseDuration(words[0])), must(strconv.Atoi(words[1]))
	counts, starved := make([]int, len(clients)), len(clients)
	began, holders := time.Now(), compete(clients, hold)
	for range turns {
		holder := <-holders
		if counts[holder]++; counts[holder] == 1 {
			starved--
		}
	}
	elapsed := time.Since(began)
	return map[string]any{
		"counts": counts, "starved": starved, "turn_ms": elapsed.Seconds() * 1000 / float64(turns),
		"least_share": float64(slices.Min(counts)) / float64(turns)}
}

// share counts the turns that the clients get in a given time.
func share(clients []locker, words []string) any {
	ask("ready")
	holders := compete(clients, must(time.ParseDuration(words[0])))
	for end, turns := time.After(must(time.ParseDuration(words[1]))), 0; ; turns++ {
		select {
		case <-holders:
		case <-end:
			return map[string]any{"turns": turns}
		}
	}
}

func run(words []string) any {
	connectors := map[string]func(address, topic, key string) locker{
		"quorum": connectQuorum, "etcd": connectEtcd}
	verbs := map[string]func([]locker, []string) any{"turns": turns, "share": share, "order": order}
	if len(words) == 4 && words[0] == "crowd" {
		return crowd(words[1], words[2], strings.Split(words[3], ","))
	}
	if len(words) < 5 || connectors[words[0]] == nil || verbs[words[3]] == nil {
		log.Fatal("usage: lock_load (quorum | etcd) TOPIC KEY VERB HOST:PORT,... WORD...")
	}
	var clients []locker
	for address := range strings.SplitSeq(words[4], ",") {
		clients = append(clients, connectors[words[0]](address, words[1], words[2]))
	}
	return verbs[words[3]](clients, words[5:])
}

func main() { check(json.NewEncoder(os.Stdout).Encode(run(os.Args[1:]))) }
