// Command client puts load on etcd, NATS JetStream or Kafka, through their own libraries:
//
//	client far (etcd | nats) HOST:PORT,... VALUE_BYTES
//	client jobs (etcd | kafka) HOST:PORT,...
//	client nats-backlog HOST:PORT,... (fill | create | drain) STREAMS WORD...
//	client nats HOST:PORT,... failover
//	client (etcd | nats) HOST:PORT,...
//
// In the last form, each line of its input is one load:
// "OUTSTANDING RECORDS RATE WARMUP_SECONDS SECONDS [STREAMS]". It answers with "begin", "end" and a
// line of JSON, as quorum_bench does. Only NATS has streams.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"quorum/bench/loop"
)

const callTimeMax = 30 * time.Second

// A writer writes so many records, and waits until all are acknowledged.
type writer func(records int) error

// The keys and the size of the value are those of tests/bench/workload.h.
var (
	keys      [10_000]string
	valueSize = 256
)

func nextValue() []byte { return loop.Random(valueSize) }

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	if words := os.Args[1:]; len(words) == 4 && words[0] == "far" {
		serveFar(words[1], strings.Split(words[2], ","), words[3])
		return
	}
	if words := os.Args[1:]; len(words) == 3 && words[0] == "jobs" {
		serveJobs(words[1], strings.Split(words[2], ","))
		return
	}
	if words := os.Args[1:]; len(words) >= 5 && words[0] == "nats-backlog" {
		backlog(strings.Split(words[1], ","), words[2:])
		return
	}
	if words := os.Args[1:]; len(words) == 3 && words[0] == "nats" && words[2] == "failover" {
		natsFailover(strings.Split(words[1], ","))
		return
	}
	if len(os.Args) != 3 || os.Args[1] != "etcd" && os.Args[1] != "nats" {
		log.Fatal("usage: client (etcd | nats) HOST:PORT,...")
	}
	for i := range keys {
		keys[i] = fmt.Sprintf("k%07d", i)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var load loop.Load
		var warmup, seconds float64
		streams := 1
		count, err := fmt.Sscan(lines.Text(), &load.Outstanding, &load.Records, &load.Rate, &warmup,
			&seconds, &streams)
		if count < 5 {
			log.Fatalf("%q is not a load: %v", lines.Text(), err)
		}
		load.Warmup, load.Length = time.Duration(warmup*1e9), time.Duration(seconds*1e9)
		// Each load looks for the leader again, so that no call has to be forwarded.
		var write writer
		if addresses := strings.Split(os.Args[2], ","); os.Args[1] == "etcd" {
			write = connect(connectEtcd, addresses)
		} else {
			write = connectStreams(addresses, streams, load.Outstanding)
		}
		result := loop.Run(loop.SystemClock{}, load, func() error { return write(load.Records) },
			func(event string) { fmt.Println(event) })
		if err := json.NewEncoder(os.Stdout).Encode(result); err != nil {
			log.Fatal(err)
		}
	}
}

// connect tries for a minute, because a new cluster has no leader yet.
func connect[T any](try func([]string) (T, error), addresses []string) T {
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		connected, err := try(addresses)
		if err == nil {
			return connected
		}
		if time.Now().After(deadline) {
			log.Fatalf("no leader within a minute: %v", err)
		}
	}
}
