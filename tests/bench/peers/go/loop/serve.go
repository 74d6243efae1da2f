package loop

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"time"
)

// A Target names the first partitions of a topic, and the client that writes to them.
type Target struct {
	Client, Topic string
	Partitions    int
}

// A Write sends so many records to one partition, each by itself, and waits until all are
// acknowledged.
type Write func(records int) error

// A Worker does a Job on a topic.
type Worker func(topic string, job Job, progress *Progress) error

// Serve measures the loads that it reads as JSON. It answers each with "begin", "end" and a
// line of JSON. It opens each target once, because that takes many round trips. An order with a
// verb is a Job, whose answer is only the line of JSON.
func Serve(input io.Reader, output io.Writer, open func(Target) []Write, work Worker) error {
	opened := map[Target][]Write{}
	for orders := json.NewDecoder(input); orders.More(); {
		var order struct {
			Target
			Job
			Outstanding, Records, Rate int
			// In seconds.
			Warmup, Length float64
		}
		if err := orders.Decode(&order); err != nil {
			return err
		}
		if order.Verb != "" {
			progress := Progress{began: time.Now()}
			if err := work(order.Topic, order.Job, &progress); err != nil {
				return err
			}
			if err := json.NewEncoder(output).Encode(progress.result()); err != nil {
				return err
			}
			continue
		}
		if opened[order.Target] == nil {
			opened[order.Target] = open(order.Target)
		}
		load := Load{order.Outstanding, max(1, order.Records), order.Rate,
			time.Duration(order.Warmup * 1e9), time.Duration(order.Length * 1e9)}
		result := Run(SystemClock{}, load, spread(opened[order.Target], load),
			func(event string) { fmt.Fprintln(output, event) })
		if err := json.NewEncoder(output).Encode(result); err != nil {
			return err
		}
	}
	return nil
}

// spread divides the callers of a closed loop evenly among the partitions. An open loop picks them
// at random, because a fixed order would give each partition the longest possible rest.
func spread(writes []Write, load Load) func() error {
	if load.Rate > 0 {
		return func() error { return writes[rand.IntN(len(writes))](load.Records) }
	}
	idle := make(chan Write, load.Outstanding)
	for i := range load.Outstanding {
		idle <- writes[i%len(writes)]
	}
	return func() error {
		write := <-idle
		defer func() { idle <- write }()
		return write(load.Records)
	}
}
