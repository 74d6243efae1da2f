package main

// The verbs of tests/bench/driver/jobs.py, with etcd's client and with franz-go.

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	clientv3 "go.etcd.io/etcd/client/v3"

	"quorum/bench/loop"
)

func serveJobs(system string, addresses []string) {
	workers := map[string]func([]string) loop.Worker{"etcd": etcdWorker, "kafka": kafkaWorker}
	if workers[system] == nil {
		log.Fatal("usage: client jobs (etcd | kafka) HOST:PORT,...")
	}
	if err := loop.Serve(os.Stdin, os.Stdout, nil, workers[system](addresses)); err != nil {
		log.Fatal(err)
	}
}

// etcdWorker calls the leader, which is etcd's fastest way. A topic is a prefix.
func etcdWorker(addresses []string) loop.Worker {
	ctx, client := context.Background(), connect(etcdLeader, addresses)
	return func(topic string, job loop.Job, p *loop.Progress) error {
		get := func(key string, options ...clientv3.OpOption) (int, error) {
			answer, err := client.Get(ctx, key, options...)
			if err != nil {
				return 0, err
			}
			return len(answer.Kvs), nil
		}
		return p.Calls(job, func(number int) (int, error) {
			switch key := topic + "/" + string(job.Key(number)); job.Verb {
			case "list":
				return get(topic+"/", clientv3.WithPrefix())
			case "get":
				return get(key)
			case "put":
				_, err := client.Put(ctx, key, string(job.Value(number)))
				return 1, err
			}
			return 0, fmt.Errorf("%q is no verb", job.Verb)
		})
	}
}

func kafkaWorker(addresses []string) loop.Worker {
	ctx, brokers := context.Background(), kgo.SeedBrokers(addresses...)
	producer, err := kgo.NewClient(brokers, kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		log.Fatal(err)
	}
	delivered := func(_ *kgo.Record, err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	return func(topic string, job loop.Job, p *loop.Progress) error {
		switch job.Verb {
		case "send":
			for ; p.Records < job.Count; p.Records++ {
				record := &kgo.Record{Topic: topic, Key: job.Key(p.Records), Value: job.Value(p.Records)}
				producer.Produce(ctx, record, delivered)
			}
			return producer.Flush(ctx)
		case "tail":
			return drain(job, p, brokers, kgo.ConsumeTopics(topic))
		case "group":
			return drain(job, p, brokers, kgo.ConsumeTopics(topic), kgo.ConsumerGroup(job.Group),
				kgo.AutoCommitInterval(time.Duration(job.Interval*1e9)))
		}
		return fmt.Errorf("%q is no verb", job.Verb)
	}
}

func drain(job loop.Job, p *loop.Progress, options ...kgo.Opt) error {
	consumer, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer consumer.Close()
	for {
		fetches := consumer.PollFetches(context.Background())
		if err := fetches.Err(); err != nil || p.Read(job, fetches.NumRecords()) {
			return err
		}
	}
}
