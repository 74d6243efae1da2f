package main

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
)

const (
	members = 3
	// The members of a topic restart in turn, one in each such period.
	restartPeriod = 2 * time.Minute
	// Writes begin only at multiples of this time. They then share requests, which saves CPU.
	tick = 500 * time.Millisecond
)

// compactedTopic is written by the members of a Lead group. Each owner counts: its write N, which
// is one more than the highest key of its table, adds the key N and deletes the oldest one. So a
// lost write shows as a repeated number, even if compaction has long removed all its traces.
type compactedTopic struct {
	name      string
	valueSize int
	// The mean time between two writes to a partition.
	period time.Duration

	mutex sync.Mutex
	// By partition: the numbers that were acknowledged, and the highest one that was sent.
	acked []map[int]bool
	sent  []int
	// When each partition has last acknowledged a write, and when the members have stopped.
	ackedAt []time.Time
	stopped time.Time
}

func newCompactedTopic(
	client *quorum.Client, name string, partitions, valueSize, writesPerSecond int, segment string,
) *compactedTopic {
	config := map[string]string{"cleanup.policy": "compact"}
	if segment != "" {
		config["segment.bytes"] = segment
	}
	create(client, name, partitions, config)
	t := &compactedTopic{
		name: name, valueSize: valueSize, sent: make([]int, partitions),
		ackedAt: make([]time.Time, partitions),
		period:  time.Second * time.Duration(partitions) / time.Duration(writesPerSecond),
	}
	for range partitions {
		t.acked = append(t.acked, map[int]bool{})
	}
	return t
}

// keysOf varies, so that some images of large values are files, and others lie in RocksDB.
func keysOf(partition uint32) int { return 1 + int(partition%5) }

func (t *compactedTopic) liveBytes() (sum int) {
	for partition := range t.sent {
		sum += keysOf(uint32(partition)) * t.valueSize
	}
	return sum
}

func (t *compactedTopic) value(partition uint32, number int) []byte {
	return valueOf(fmt.Sprint(t.name, partition, ":", number), t.valueSize)
}

func (t *compactedTopic) run(ctx context.Context) {
	var group sync.WaitGroup
	for member := range members {
		group.Go(func() {
			life := restartPeriod * time.Duration(member+1)
			for ; ctx.Err() == nil; life = restartPeriod * members {
				t.lead(ctx, life)
			}
		})
	}
	group.Wait()
	t.stopped = time.Now()
}

func (t *compactedTopic) lead(ctx context.Context, life time.Duration) {
	client := connect()
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, life)
	defer cancel()
	options := &quorum.LeadOptions{RestartOnError: true}
	if err := client.LeadWith(ctx, t.name, options, t.own); err != nil && ctx.Err() == nil {
		log.Fatalf("a member of %s has ended: %v", t.name, err)
	}
}

func (t *compactedTopic) own(ctx context.Context, shard *quorum.Shard) error {
	partition := shard.Partition()
	t.checkRows(partition, shard.Table().State().Rows)
	for pause(ctx, time.Until(time.Now().Add(rand.N(2*t.period)).Truncate(tick).Add(tick))) {
		number := highest(shard.Table().State().Rows) + 1
		records := []quorum.Record{
			{Key: fmt.Append(nil, number), Value: t.value(partition, number)},
			{Key: fmt.Append(nil, number-keysOf(partition))},
		}
		t.noteSent(partition, number)
		began := time.Now()
		if _, err := shard.Append(ctx, records...); err != nil {
			failIfFull(err)
			return err
		}
		acked.add(t.valueSize, began)
		t.noteAcked(partition, number)
	}
	return nil
}

func (t *compactedTopic) noteSent(partition uint32, number int) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.sent[partition] = max(t.sent[partition], number)
}

func (t *compactedTopic) noteAcked(partition uint32, number int) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if t.acked[partition][number] {
		log.Fatalf("%s:%d has acknowledged write %d twice, so one is lost", t.name, partition, number)
	}
	t.acked[partition][number] = true
	t.ackedAt[partition] = time.Now()
}

func highest(rows map[string][]byte) (number int) {
	for key := range rows {
		number = max(number, must(strconv.Atoi(key)))
	}
	return number
}

// checkRows requires exactly the rows that the writes up to the highest one leave.
func (t *compactedTopic) checkRows(partition uint32, rows map[string][]byte) {
	last := highest(rows)
	count := min(last, keysOf(partition))
	if len(rows) != count {
		log.Fatalf("%s:%d has %d rows after write %d, not %d", t.name, partition, len(rows), last, count)
	}
	for number := last - count + 1; number <= last; number++ {
		if !bytes.Equal(rows[strconv.Itoa(number)], t.value(partition, number)) {
			log.Fatalf("%s:%d lacks the value of write %d", t.name, partition, number)
		}
	}
}

// check reads all partitions afresh, after the members have stopped.
func (t *compactedTopic) check(client *quorum.Client) {
	for index, numbers := range t.acked {
		partition := uint32(index)
		var table *quorum.Table
		insist("read "+t.name, func(ctx context.Context) (err error) {
			table, err = client.Table(ctx, t.name, partition, nil)
			return err
		})
		table.Close()
		state, err := table.State()
		if err != nil {
			log.Fatalf("%s:%d: %v", t.name, partition, err)
		}
		rows := state.Rows
		t.checkRows(partition, rows)
		last := highest(rows)
		if len(numbers) == 0 || last > t.sent[partition] {
			log.Fatalf("%s:%d ends with write %d, but %d were sent and %d acknowledged",
				t.name, partition, last, t.sent[partition], len(numbers))
		}
		if silent := t.stopped.Sub(t.ackedAt[partition]); silent > 2*t.period+5*time.Minute {
			log.Fatalf("%s:%d has acknowledged no write in the last %v", t.name, partition, silent)
		}
		for number := range numbers {
			if number > last {
				log.Fatalf("%s:%d has lost the acknowledged write %d", t.name, partition, number)
			}
		}
	}
}
