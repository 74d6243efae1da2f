package main

// The verbs of tests/bench/driver/jobs.py.

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"

	"quorum/bench/loop"
)

const outageRest = 20 * time.Millisecond

// A library keeps the handles of each topic, as a program does.
type library struct {
	client    *quorum.Client
	producers map[string]*quorum.Producer
	kvs       map[string]*quorum.KV
}

func (l library) producer(topic string) *quorum.Producer {
	if l.producers[topic] == nil {
		l.producers[topic] = must(l.client.Producer(ctx, topic, nil))
	}
	return l.producers[topic]
}

func (l library) work(topic string, job loop.Job, p *loop.Progress) error {
	if l.kvs[topic] == nil {
		l.kvs[topic] = l.client.KV(topic)
	}
	kv := l.kvs[topic]
	put := func(number int) (int, error) {
		_, err := kv.Put(ctx, string(job.Key(number)), job.Value(number), nil)
		return 1, err
	}
	get := func(number int) (int, error) {
		_, found, err := kv.Get(ctx, string(job.Key(number)))
		if !found {
			return 0, err
		}
		return 1, err
	}
	switch job.Verb {
	case "send":
		producer := l.producer(topic)
		for ; p.Records < job.Count; p.Records++ {
			producer.Send(ctx, quorum.Record{Key: job.Key(p.Records), Value: job.Value(p.Records)})
		}
		return producer.Flush(ctx)
	case "wait":
		producer := l.producer(topic)
		return p.Calls(job, func(number int) (int, error) {
			_, err := producer.Append(ctx, quorum.Record{Key: job.Key(number), Value: job.Value(number)})
			return 1, err
		})
	case "tail":
		return l.tail(topic, job, p)
	case "group":
		return l.consume(topic, job, p)
	case "table":
		return p.Calls(job, func(int) (int, error) {
			table := must(l.client.Table(ctx, topic, 0, nil))
			defer table.Close()
			return rowsOf(table.Len())
		})
	case "list":
		return p.Calls(job, func(int) (int, error) {
			entries, err := kv.List(ctx, "k")
			return len(entries), err
		})
	case "get":
		return p.Calls(job, get)
	case "put":
		return p.Calls(job, put)
	case "outage":
		return outlast(job, p, put, get)
	}
	return fmt.Errorf("%q is no verb", job.Verb)
}

// rowsOf also fits the library of 0.10.0 in --against, whose Len returns no error.
func rowsOf(count int, failure ...error) (int, error) { return count, errors.Join(failure...) }

func outlast(job loop.Job, p *loop.Progress, calls ...func(int) (int, error)) error {
	var mutex sync.Mutex
	return p.Calls(job, func(number int) (int, error) {
		time.Sleep(outageRest)
		for began := time.Now(); ; time.Sleep(outageRest) {
			if records, err := calls[number%len(calls)](number); err == nil {
				mutex.Lock()
				defer mutex.Unlock()
				p.Longest = max(p.Longest, time.Since(began))
				return records, nil
			}
		}
	})
}

func (l library) tail(topic string, job loop.Job, p *loop.Progress) error {
	count := func(err error) {
		must(0, err)
		p.Read(job, 1)
	}
	options := &quorum.TailOptions{UntilEnd: true}
	partitions := must(l.client.DescribeTopic(ctx, topic)).Partitions
	if partitions == 1 {
		for _, err := range l.client.Tail(ctx, topic, 0, options) {
			count(err)
		}
		return nil
	}
	tails := l.client.TailMany()
	for partition := range partitions {
		tails.Add(topic, partition, options)
	}
	for _, err := range tails.All(ctx) {
		count(err)
	}
	return nil
}

func (l library) consume(topic string, job loop.Job, p *loop.Progress) error {
	options := &quorum.ConsumeOptions{UntilEnd: true,
		StoreInterval: time.Duration(job.Interval * 1e9)}
	var mutex sync.Mutex
	return l.client.Consume(ctx, topic, job.Group, options,
		func(_ context.Context, batch quorum.Batch) error {
			mutex.Lock()
			defer mutex.Unlock()
			p.Read(job, len(batch.Entries))
			return nil
		})
}
