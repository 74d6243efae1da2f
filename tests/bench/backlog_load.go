// The Go reader in the runs `streams` and `groups` of ./dev bench.
//
//	backlog_load [FLAGS] HOST:PORT,... TOPIC
//
// It reads all partitions to their ends, and prints a line of JSON. The rate counts from the first
// batch to the last one, and the seconds are those of the whole call.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"reflect"
	"runtime/pprof"
	"sync"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
)

var (
	group     = flag.String("group", "", "reads in this group, and not with tails")
	interval  = flag.Duration("interval", 0, "the group's StoreInterval")
	batch     = flag.Int("batch", 0, "the group's BatchRecords")
	callTime  = flag.Duration("call", 0, "the time of each call of the handler")
	failEvery = flag.Int("fail-every", 0, "each so many calls of the handler fail")
	profile   = flag.String("profile", "", "a file for the CPU profile")
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

type progress struct {
	records, firstRecords int
	first, last           time.Time
}

func tail(client *quorum.Client, topic string) (p progress) {
	ctx, tails := context.Background(), client.TailMany()
	for partition := range must(client.DescribeTopic(ctx, topic)).Partitions {
		tails.Add(topic, partition, &quorum.TailOptions{UntilEnd: true})
	}
	for entry, err := range tails.All(ctx) {
		must(entry, err)
		if p.records++; p.records == 1 {
			p.first, p.firstRecords = time.Now(), 1
		}
	}
	p.last = time.Now()
	return p
}

// consume stops itself after the last record if calls fail, because UntilEnd retries nothing.
func consume(client *quorum.Client, topic string, records int) (p progress) {
	options := &quorum.ConsumeOptions{UntilEnd: *failEvery == 0, BatchRecords: *batch}
	if *interval > 0 {
		// This file must also compile with the library of --against, which may lack the field.
		reflect.ValueOf(options).Elem().FieldByName("StoreInterval").SetInt(int64(*interval))
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var mutex sync.Mutex
	calls := 0
	err := client.Consume(ctx, topic, *group, options, func(_ context.Context, b quorum.Batch) error {
		time.Sleep(*callTime)
		mutex.Lock()
		defer mutex.Unlock()
		if calls++; *failEvery > 0 && calls%*failEvery == 0 {
			return errors.New("a planned failure")
		}
		if p.last = time.Now(); p.records == 0 {
			p.first, p.firstRecords = p.last, len(b.Entries)
		}
		if p.records += len(b.Entries); p.records == records && !options.UntilEnd {
			stop()
		}
		return nil
	})
	if ctx.Err() == nil {
		must(0, err)
	}
	return p
}

func main() {
	records := flag.Int("records", 0, "the size of the backlog, which -fail-every needs")
	if flag.Parse(); flag.NArg() != 2 {
		log.Fatal("usage: backlog_load [FLAGS] HOST:PORT,... TOPIC")
	}
	client := must(quorum.Connect(context.Background(), flag.Arg(0)))
	if *profile != "" {
		must(0, pprof.StartCPUProfile(must(os.Create(*profile))))
		defer pprof.StopCPUProfile()
	}
	var p progress
	began := time.Now()
	if *group == "" {
		p = tail(client, flag.Arg(1))
	} else {
		p = consume(client, flag.Arg(1), *records)
	}
	fmt.Printf("{\"records\": %d, \"seconds\": %f, \"records_per_second\": %f}\n", p.records,
		time.Since(began).Seconds(), float64(p.records-p.firstRecords)/p.last.Sub(p.first).Seconds())
}
