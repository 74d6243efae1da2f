package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"sync"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
)

const (
	eventPartitions = 16
	eventSize       = 4 << 10
	retention       = 4 * time.Minute
	// Each producer has a connection of its own, and lives for so many events.
	producerEvents = 8
	producerPeriod = 2 * time.Second
	topicPeriod    = 10 * time.Second
)

type place struct {
	partition uint32
	offset    int64
}

type event struct {
	place
	sent time.Time
}

// eventTopic has retention, and is written by short-lived producers.
type eventTopic struct {
	// By key. Only run writes it.
	acked map[string]event

	mutex sync.Mutex
	// By key: where a reader has found the event.
	seen map[string]place
}

func newEventTopic(client *quorum.Client) *eventTopic {
	create(client, "events", eventPartitions, map[string]string{
		"cleanup.policy": "delete", "retention.ms": fmt.Sprint(retention.Milliseconds()),
	})
	return &eventTopic{acked: map[string]event{}, seen: map[string]place{}}
}

func (t *eventTopic) liveBytes() int {
	return int(retention/producerPeriod) * producerEvents * eventSize
}

func (t *eventTopic) run(ctx context.Context) {
	for number := 0; pause(ctx, producerPeriod); number++ {
		client := connect()
		maps.Copy(t.acked, produce(client, "events", fmt.Sprint(number), producerEvents))
		client.Close()
	}
}

// produce appends events with a new producer, and returns the acknowledged ones.
func produce(client *quorum.Client, topic, prefix string, count int) map[string]event {
	var producer *quorum.Producer
	insist("produce to "+topic, func(ctx context.Context) (err error) {
		producer, err = client.Producer(ctx, topic, nil)
		return err
	})
	ctx, began := context.Background(), time.Now()
	defer producer.Close(ctx)
	pending := map[string]*quorum.Pending{}
	for index := range count {
		key := fmt.Sprint(prefix, ":", index)
		pending[key] = producer.Send(ctx, quorum.Record{Key: []byte(key), Value: valueOf(key, eventSize)})
	}
	events := map[string]event{}
	for key, outcome := range pending {
		committed, err := outcome.Wait(ctx)
		if err != nil {
			failIfFull(err)
			log.Printf("append to %s: %v", topic, err)
			continue
		}
		acked.add(eventSize, began)
		events[key] = event{place{committed.Partition, committed.Offset}, began}
	}
	return events
}

// read visits the events of a topic, and checks their values.
func read(
	ctx context.Context, client *quorum.Client, topic string, untilEnd bool, visit func(string, place),
) error {
	tails := client.TailMany()
	for partition := range uint32(eventPartitions) {
		tails.Add(topic, partition, &quorum.TailOptions{
			UntilEnd: untilEnd, OnReset: func(quorum.Reset) error { return nil },
		})
	}
	for entry, err := range tails.All(ctx) {
		if err != nil {
			return err
		}
		if !bytes.Equal(entry.Value, valueOf(string(entry.Key), eventSize)) {
			log.Fatalf("%s:%d has a wrong value at offset %d", topic, entry.Partition, entry.Offset)
		}
		visit(string(entry.Key), place{entry.Partition, entry.Offset})
	}
	return nil
}

// stored returns the events that a topic has now.
func stored(client *quorum.Client, topic string) map[string]place {
	found := map[string]place{}
	insist("read "+topic, func(ctx context.Context) error {
		return read(ctx, client, topic, true, func(key string, at place) { found[key] = at })
	})
	return found
}

// follow sees the events that retention deletes before the end of the run.
func (t *eventTopic) follow(client *quorum.Client) {
	err := read(context.Background(), client, "events", false, t.see)
	log.Fatalf("the reader of events has ended: %v", err)
}

func (t *eventTopic) see(key string, at place) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if before, again := t.seen[key]; again && before != at {
		log.Fatalf("the event %s is at %v and at %v", key, before, at)
	}
	t.seen[key] = at
}

func (t *eventTopic) check(client *quorum.Client) {
	found := stored(client, "events")
	for key, at := range found {
		t.see(key, at)
	}
	t.mutex.Lock()
	defer t.mutex.Unlock()
	for key, event := range t.acked {
		_, retained := found[key]
		if t.seen[key] != event.place || (!retained && time.Since(event.sent) < retention) {
			log.Fatalf("the acknowledged event %s at %v is lost", key, event.place)
		}
	}
}

// cycleTopics creates one topic after the other, fills it, checks it and deletes it.
func cycleTopics(ctx context.Context, client *quorum.Client) {
	for number := 0; ctx.Err() == nil; number++ {
		topic := fmt.Sprint("job-", number)
		create(client, topic, eventPartitions, nil)
		events := produce(client, topic, topic, 64)
		pause(ctx, topicPeriod)
		found := stored(client, topic)
		for key, event := range events {
			if found[key] != event.place {
				log.Fatalf("the acknowledged event %s at %v is lost", key, event.place)
			}
		}
		insist("delete "+topic, func(ctx context.Context) error {
			if err := client.DeleteTopic(ctx, topic); !errors.Is(err, quorum.ErrNotFound) {
				return err
			}
			return nil
		})
	}
}
