// The client in the runs `keys`, `leases` and `tenants` of ./dev bench.
//
//	keys_load (quorum | etcd) HOST:PORT,... TOPIC VERB NUMBER...
//
// The addresses are those of the nodes 1, 2 and 3. All keys begin with the name of the topic. Calls
// go to the leader, but closed loops of Gets and Puts go to the address in $KEYS_LOAD_AT, if it has
// one. The last line of the output is JSON. A verb that repeats a call also prints "begin" and
// "end" around the measured part.
//
// With $KEYS_LOAD_SECURE, all calls use TLS, and Quorum's also a JWT. It is the folder of a secured
// cluster (tests/bench/driver/secure.py).
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"quorum/bench/loop"
)

// A store makes the calls of one system at one node. All its reads are linearizable.
type store interface {
	leads(ctx context.Context) (bool, error)
	// put writes the keys in one transaction.
	put(ctx context.Context, keys ...string) error
	// get returns an empty version for an absent key.
	get(ctx context.Context, key string) (version string, err error)
	// watch returns when every later change is sure to be reported.
	watch(ctx context.Context, prefix string, changed func(key string))

	// acquire writes a new key that expires.
	acquire(ctx context.Context, key string, ttl time.Duration) (lease, error)
	// renewer returns the cheapest way to renew one lease repeatedly.
	renewer(ctx context.Context, held lease) func() error
}

type lease struct {
	key string
	id  int64
	ttl time.Duration
}

// owner is the value of a leased key.
func (l lease) owner() string { return fmt.Sprintf("%016x", l.id) }

var errCondition = errors.New("the condition is false")

const (
	// No verb takes so long, so a hung system fails the run.
	timeMax = 5 * time.Minute
	warmup  = 300 * time.Millisecond
	// The length of each open loop gives the 1,000 samples that a p99 needs.
	openRate, openLength = 250, 4 * time.Second
)

// The size of the value is that of workload.h.
const valueBytes = 256

func nextValue() []byte { return loop.Random(valueBytes) }

type figures map[string]any

type bench struct {
	ctx    context.Context
	topic  string
	nodes  []store
	leader store

	addresses []string
	connect   func(address, topic string, node int32) store
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func errorOf[T any](_ T, err error) error { return err }

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func seconds(number float64) time.Duration { return time.Duration(number * float64(time.Second)) }

func (b bench) key(number int) string { return fmt.Sprintf("%s/%07d", b.topic, number) }

// newPrefix returns a prefix that no earlier round has used.
func (b bench) newPrefix() string { return b.topic + "/" + rand.Text()[:6] + "/" }

// retry gives each attempt one second.
func (b bench) retry(attempt func(context.Context) error) {
	for {
		ctx, cancel := context.WithTimeout(b.ctx, time.Second)
		err := attempt(ctx)
		cancel()
		if err == nil || b.ctx.Err() != nil {
			check(err)
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// findLeader returns an index of b.nodes.
func (b bench) findLeader() int {
	index := -1
	b.retry(func(ctx context.Context) error {
		index = (index + 1) % len(b.nodes)
		if leads, err := b.nodes[index].leads(ctx); leads || err != nil {
			return err
		}
		return errors.New("no node leads")
	})
	return index
}

func (b bench) leaderNode([]float64) any { return figures{"node": b.findLeader() + 1} }

// each calls a function with the numbers below count, from so many goroutines.
func each(count, callers int, call func(number int)) {
	var next atomic.Int64
	var running sync.WaitGroup
	for range callers {
		running.Go(func() {
			for number := int(next.Add(1)); number <= count; number = int(next.Add(1)) {
				call(number - 1)
			}
		})
	}
	running.Wait()
}

func measure(load loop.Load, call func() error) loop.Result {
	load.Records, load.Warmup = max(1, load.Records), warmup
	result := loop.Run(loop.SystemClock{}, load, func() error {
		check(call())
		return nil
	}, func(event string) { fmt.Println(event) })
	if result.Calls == 0 {
		log.Fatalf("no call has ended within %v", load.Length)
	}
	return result
}

func closedLoop(callers int, length float64, call func() error) loop.Result {
	return measure(loop.Load{Outstanding: callers, Length: seconds(length)}, call)
}

type verb struct {
	// The names of its numbers.
	numbers string
	run     func(b bench, n []float64) any
}

var verbs = map[string]verb{
	"leader":      {"", bench.leaderNode},
	"fill":        {"KEYS", bench.fill},
	"kv-get":      {"KEYS CALLERS SECONDS", repeating(bench.library, caller.get)},
	"kv-put":      {"KEYS CALLERS SECONDS", repeating(bench.library, caller.put)},
	"unary-get":   {"KEYS CALLERS SECONDS", repeating(bench.bare, caller.get)},
	"unary-put":   {"KEYS CALLERS SECONDS", repeating(bench.bare, caller.put)},
	"crowd":       {"CALLERS", bench.crowd},
	"watch":       {"WATCHERS", bench.watches},
	"broadcast":   {"WATCHERS", bench.broadcast},
	"import":      {"", bench.importKeys},
	"renew":       {"CALLERS SECONDS", bench.renewals},
	"paced-renew": {"", bench.pacedRenewals},

	"tenant-fill":   {"TENANTS", bench.fillTenants},
	"tenant-writes": {"TENANTS SECONDS", bench.ownerWrites},
	"tenant-status": {"TENANTS SECONDS", bench.statuses},
	"tenant-access": {"TENANTS SECONDS", bench.prefixAccess},
}

func main() {
	connectors := map[string]func(address, topic string, node int32) store{
		"quorum": connectQuorum, "etcd": connectEtcd}
	if len(os.Args) < 5 || connectors[os.Args[1]] == nil || verbs[os.Args[4]].run == nil {
		log.Fatal("usage: keys_load (quorum | etcd) HOST:PORT,... TOPIC VERB NUMBER...")
	}
	verb := verbs[os.Args[4]]
	var numbers []float64
	for _, word := range os.Args[5:] {
		numbers = append(numbers, must(strconv.ParseFloat(word, 64)))
	}
	if len(numbers) != len(strings.Fields(verb.numbers)) {
		log.Fatalf("usage: keys_load SYSTEM HOST:PORT,... TOPIC %s %s", os.Args[4], verb.numbers)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeMax)
	defer cancel()
	b := bench{ctx: ctx, topic: os.Args[3], addresses: strings.Split(os.Args[2], ","),
		connect: connectors[os.Args[1]]}
	for i, address := range b.addresses {
		b.nodes = append(b.nodes, b.connect(address, b.topic, int32(i+1)))
	}
	b.leader = b.nodes[b.findLeader()]
	check(json.NewEncoder(os.Stdout).Encode(verb.run(b, numbers)))
	// A return would cancel the context, which the open watches report as a failure.
	os.Exit(0)
}
