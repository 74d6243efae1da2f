package main

// The verbs that call LogService. Each gets the numbers that `verbs` names.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"

	"quorum/bench/loop"
)

func (q quorumStore) appendKeys(ctx context.Context, size int, keys ...string) error {
	request := &pb.AppendRequest{Topic: q.topic, Partition: new(uint32)}
	for _, key := range keys {
		record := &pb.Record{Key: []byte(key), Value: loop.Random(size)}
		request.Records = append(request.Records, record)
	}
	_, err := q.log.Append(ctx, request)
	return err
}

func (b bench) appendKeys(size int, keys ...string) error {
	return b.leader.(quorumStore).appendKeys(b.ctx, size, keys...)
}

func (b bench) appends(n []float64) any {
	keys := b.keys(0, 10_000)
	return closedLoop(int(n[0]), n[2], func() error {
		for {
			// A busy node may refuse some of 1,000 calls that arrive together.
			err := b.appendKeys(int(n[1]), keys[rand.IntN(len(keys))])
			if quorum.Reason(err) != "THROTTLED" {
				return err
			}
		}
	})
}

// sharedAppends keeps one Append in flight, and puts all waiting records into the next.
func (b bench) sharedAppends(n []float64) any {
	keys, waiting := b.keys(0, int(n[0])), make(chan chan error, int(n[0]))
	go func() {
		for first := range waiting {
			callers := []chan error{first}
			for len(waiting) > 0 {
				callers = append(callers, <-waiting)
			}
			err := b.appendKeys(valueBytes, keys[:len(callers)]...)
			for _, outcome := range callers {
				outcome <- err
			}
		}
	}()
	return closedLoop(len(keys), n[1], func() error {
		outcome := make(chan error, 1)
		waiting <- outcome
		return <-outcome
	})
}

// firstGet measures one Get at a node, and then the later ones.
func (b bench) firstGet(n []float64) any {
	reader := b.nodes[int(n[1])-1].(quorumStore)
	get := func() error {
		key := b.key(rand.IntN(int(n[0])))
		answer, err := reader.log.Get(b.ctx, &pb.GetRequest{Topic: b.topic,
			KeyKind: &pb.GetRequest_Key{Key: key}, Place: &pb.GetRequest_Partition{Partition: 0}})
		if err == nil && answer.Record == nil {
			return fmt.Errorf("a Get has not found %s", key)
		}
		return err
	}
	// This opens the connection, and reads no key.
	must(reader.leads(b.ctx))
	began := time.Now()
	check(get())
	first := time.Since(began)
	return figures{"first_ms": first.Seconds() * 1000, "p50_ms": closedLoop(1, n[2], get).P50}
}
