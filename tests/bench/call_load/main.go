// call_load makes unary calls at one node of Quorum or etcd, for the runs `followers` and `goodput`
// of ./dev bench. -help lists its flags.
//
// A gRPC client needs as much CPU time for a call as a node does, so on a small machine it would
// measure its own queue. This program therefore encodes its requests in advance, and speaks HTTP/2
// itself, without TLS. With -library, it measures that cost on purpose, and calls KV instead.
//
// It prints "ready" when the warm-up starts, "begin" and "end" around the measured part, and then
// a line of JSON.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
)

var (
	address     = flag.String("address", "", "HOST:PORT of the node")
	callName    = flag.String("call", "put", "put, get, append, etcd-put or etcd-get")
	usesLibrary = flag.Bool("library", false, "puts and gets through KV; -address may name all nodes")
	topic       = flag.String("topic", "t", "the topic, which must exist")
	keyCount    = flag.Int("keys", 1000, "the keys that are used in turn; they are put before any Get")
	connections = flag.Int("connections", 16, "the connections that are used in turn")
	callers     = flag.Int("callers", 256, "the open calls of a closed loop")
	rate        = flag.Float64("rate", 0, "the calls a second of an open loop, instead of -callers")
	deadline    = flag.Duration("deadline", 2*time.Second, "runs from the time when a call is due")
	warmup      = flag.Duration("warmup", 300*time.Millisecond, "the load before the measured part")
	length      = flag.Duration("length", 2*time.Second, "the measured part")
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	flag.Parse()
	kind, isKnown := callKinds[*callName]
	if !isKnown || *address == "" || flag.NArg() > 0 || *rate < 0 || min(*deadline, *length) <= 0 ||
		min(*keyCount, *connections, *callers) < 1 {
		flag.Usage()
		os.Exit(2)
	}
	// With one thread, all calls that a read of answers has made due leave in one write.
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(800)
	l := &load{}
	if *usesLibrary {
		client, err := quorum.Connect(context.Background(), *address)
		check(err)
		l.links = []carrier{library{&l.mutex, client.KV(*topic)}}
	} else {
		for range *connections {
			l.links = append(l.links, dial(*address, &l.mutex))
		}
	}
	go l.expire()
	l.requests = kind.requests()
	if kind.writer != "" {
		l.prepare(callKinds[kind.writer].requests())
	}
	l.prepare(l.requests[:min(len(l.requests), *connections, *callers)])
	fmt.Println("ready")
	check(json.NewEncoder(os.Stdout).Encode(l.measure()))
}
