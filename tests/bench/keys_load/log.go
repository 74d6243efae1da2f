package main

// The verbs that call LogService, so that they also work with the programs of 0.4.0. Each gets the
// numbers that `verbs` names.

import (
	"fmt"
	"math/rand/v2"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

func (b bench) appendKeys(value []byte, keys ...string) error {
	request := &pb.AppendRequest{Topic: b.topic, Partition: new(uint32)}
	for _, key := range keys {
		request.Records = append(request.Records, &pb.Record{Key: []byte(key), Value: value})
	}
	_, err := b.leader.(quorumStore).log.Append(b.ctx, request)
	return err
}

// appends writes only to partition 0, with keys that a partitioner accepts there.
func (b bench) appends(n []float64) any {
	var keys []string
	for _, key := range b.keys(0, 10_000) {
		if quorum.PartitionOfKey([]byte(key), uint32(n[2])) == 0 {
			keys = append(keys, key)
		}
	}
	return closedLoop(int(n[0]), n[3], func() error {
		return b.appendKeys(value[:int(n[1])], keys[rand.IntN(len(keys))])
	})
}

func (b bench) logFill(n []float64) any {
	b.inBatches(int(n[0]), func(keys []string) error { return b.appendKeys(value, keys...) })
	return figures{}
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
