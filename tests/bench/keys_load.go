// The client in the run `keys` of ./dev bench, with plain stubs.
//
//	keys_load HOST:PORT,... SECONDS
//
// The addresses are those of the nodes 1, 2 and 3 of a new cluster. The program measures six phases
// of that length, and prints one line of JSON.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	mathrand "math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

const (
	fewKeys, manyKeys = 1000, 100_000
	// Records a second: of the other keys beside a condition, and of the topic beside the scans.
	otherKeysRate, otherTopicRate = 1000, 500
	scanners                      = 4
)

var (
	ctx = context.Background()
	// The size of the value is that of workload.h.
	value = make([]byte, 256)
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// A topic has one partition. Its calls go to one node, so that none is forwarded.
type topic struct {
	name string
	node pb.LogServiceClient
}

// create returns a new topic, whose calls go to its leader.
func create(nodes, name string, config map[string]string) topic {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	client := must(quorum.Connect(ctx, nodes))
	defer client.Close()
	// The cluster may not count all its nodes yet.
	for options := (&quorum.TopicOptions{Replicas: 3, Config: config}); ; {
		err := client.CreateTopic(ctx, name, options)
		if err == nil || errors.Is(err, quorum.ErrTopicExists) {
			break
		}
		if ctx.Err() != nil || quorum.Reason(err) == "INVALID_REQUEST" {
			log.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
	}
	anyNode := pb.NewLogServiceClient(client.Conn())
	first, err := quorum.Retry(ctx, anyNode.Append, topic{name: name}.request(0, 1))
	// That node may not know the topic yet.
	for quorum.Reason(err) == "UNKNOWN_TOPIC_OR_PARTITION" && ctx.Err() == nil {
		time.Sleep(100 * time.Millisecond)
		first, err = quorum.Retry(ctx, anyNode.Append, topic{name: name}.request(0, 1))
	}
	must(first, err)
	leader := strings.Split(nodes, ",")[first.GetLeaderId()-1]
	return topic{name, pb.NewLogServiceClient(must(quorum.Dial(leader, quorum.WithDirect())))}
}

func key(number int) []byte { return fmt.Appendf(nil, "k%07d", number) }

func (t topic) request(firstKey, count int) *pb.AppendRequest {
	request := &pb.AppendRequest{Topic: t.name, Partition: new(uint32)}
	for i := range count {
		request.Records = append(request.Records, &pb.Record{Key: key(firstKey + i), Value: value})
	}
	return request
}

func (t topic) put(number int) { must(t.node.Append(ctx, t.request(number, 1))) }

// fill writes so many records to the keys in turn. Both counts are multiples of ten batches.
func (t topic) fill(keys, records, batch int) {
	var writers sync.WaitGroup
	for writer := range 10 {
		writers.Go(func() {
			for first := writer * batch; first < records; first += 10 * batch {
				must(t.node.Append(ctx, t.request(first%keys, batch)))
			}
		})
	}
	writers.Wait()
}

func (t topic) get(number int) *pb.GetResponse {
	answer := must(t.node.Get(ctx, &pb.GetRequest{Topic: t.name,
		KeyKind: &pb.GetRequest_BinaryKey{BinaryKey: key(number)},
		Place:   &pb.GetRequest_Partition{Partition: 0}}))
	if answer.Record == nil {
		log.Fatalf("Get has not found %s in %s", key(number), t.name)
	}
	return answer
}

// update reads key 0, and reports whether an append on the condition that it is unchanged succeeds.
func (t topic) update() bool {
	read, request := t.get(0), t.request(0, 1)
	request.SameKeys, request.ExpectedOffset = true, read.NextOffset
	request.LeaderEpoch, request.TopicId = read.LeaderEpoch, read.TopicId
	_, err := t.node.Append(ctx, request)
	if err != nil && quorum.Reason(err) != "OFFSET_MISMATCH" {
		log.Fatal(err)
	}
	return err == nil
}

type figures map[string]float64

func figuresOf(times []time.Duration) figures {
	slices.Sort(times)
	ms := func(percent int) float64 { return times[(len(times)-1)*percent/100].Seconds() * 1000 }
	return figures{"calls": float64(len(times)), "p50_ms": ms(50), "p99_ms": ms(99)}
}

// closedLoop makes one call after the other.
func closedLoop(length time.Duration, call func()) figures {
	var times []time.Duration
	for end := time.Now().Add(length); time.Now().Before(end); {
		began := time.Now()
		call()
		times = append(times, time.Since(began))
	}
	return figuresOf(times)
}

// openLoop makes so many calls a second. A latency counts from the time at which its call was due.
func openLoop(length time.Duration, rate int, call func()) figures {
	times := make([]time.Duration, 1+int(length.Seconds()*float64(rate)))
	var open sync.WaitGroup
	began := time.Now()
	for i := range times {
		due := began.Add(time.Duration(i) * time.Second / time.Duration(rate))
		// The timers of an idle Go program are up to a millisecond late.
		for left := time.Until(due); left > 0; left = time.Until(due) {
			pause := syscall.NsecToTimespec(left.Nanoseconds())
			_ = syscall.Nanosleep(&pause, nil)
		}
		open.Go(func() {
			call()
			times[i] = time.Since(due)
		})
	}
	open.Wait()
	return figuresOf(times)
}

// beside measures while so many callers repeat another call.
func beside(callers int, call func(), measure func() figures) figures {
	var over atomic.Bool
	var running sync.WaitGroup
	for range callers {
		running.Go(func() {
			for !over.Load() {
				call()
			}
		})
	}
	defer running.Wait()
	defer over.Store(true)
	return measure()
}

func main() {
	nodes, length := os.Args[1], must(time.ParseDuration(os.Args[2]+"s"))
	rand.Read(value)
	few := create(nodes, "few",
		map[string]string{"cleanup.policy": "compact", "segment.bytes": "1048576"})
	many := create(nodes, "many", map[string]string{"cleanup.policy": "compact"})
	other := create(nodes, "other", nil)
	result := map[string]figures{}

	// A scan then reads as much as it does on average between two compactions.
	few.fill(fewKeys, 3*fewKeys, 1)
	result["get_few"] = closedLoop(length, func() { few.get(mathrand.IntN(fewKeys)) })
	putOtherKey := func() { few.put(1 + mathrand.IntN(fewKeys-1)) }
	result["append"] = closedLoop(length, putOtherKey)

	updates := figures{"attempts": 0, "won": 0}
	beside(1, func() {
		if updates["attempts"]++; few.update() {
			updates["won"]++
		}
	}, func() figures { return openLoop(length, otherKeysRate, putOtherKey) })
	result["updates"] = updates

	many.fill(manyKeys, manyKeys, 100)
	result["get_many"] = closedLoop(length, func() { many.get(mathrand.IntN(manyKeys)) })

	// The hard case: the node that scans is the leader of the other topic.
	many.node = other.node
	appends := func() figures { return openLoop(length, otherTopicRate, func() { other.put(0) }) }
	result["without_gets"] = appends()
	result["with_gets"] = beside(scanners, func() { many.get(mathrand.IntN(manyKeys)) }, appends)
	must(0, json.NewEncoder(os.Stdout).Encode(result))
}
