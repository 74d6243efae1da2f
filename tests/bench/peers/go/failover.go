package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

const (
	failoverStream = "killed"
	// These are the times of RunGap in tests/bench/run_cluster.cc.
	probeInterval, probeTimeMax = 10 * time.Millisecond, 5 * time.Second
	natsHeartbeat               = time.Second
)

type roles struct {
	// The first node is 1.
	leader    int
	followers []jetstream.JetStream
}

// natsRoles fails until the stream has a leader and two current followers.
func natsRoles(addresses []string) (found roles, _ error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for i, address := range addresses {
		connection, err := dialNats(address)
		if err != nil {
			return found, err
		}
		js, err := jetstream.New(connection)
		if err != nil {
			return found, err
		}
		if _, err := js.Publish(ctx, failoverStream, nextValue()); err != nil {
			return found, err
		}
		stream, err := js.Stream(ctx, failoverStream)
		if err != nil {
			return found, err
		}
		cluster := stream.CachedInfo().Cluster
		for _, replica := range cluster.Replicas {
			if replica.Offline || replica.Lag > 1 {
				return found, fmt.Errorf("%s has not caught up", replica.Name)
			}
		}
		if cluster.Leader == connection.ConnectedServerName() {
			found.leader = i + 1
		} else {
			found.followers = append(found.followers, js)
		}
	}
	if len(found.followers) != len(addresses)-1 {
		return found, errors.New("the servers of NATS name different leaders")
	}
	return found, nil
}

// natsFailover is the client's part of Peer.failover in tests/bench/driver/clusters.py. Its probes
// overlap, so no timeout or backoff of the library adds to the time.
func natsFailover(addresses []string) {
	connect(func(all []string) (writer, error) { return connectNats(all, failoverStream) }, addresses)
	found := connect(natsRoles, addresses)
	time.Sleep(rand.N(natsHeartbeat))
	fmt.Println(found.leader)
	if _, err := fmt.Scanln(); err != nil {
		log.Fatal(err)
	}
	committed := make(chan struct{})
	for i := 0; ; i++ {
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), probeTimeMax)
			defer cancel()
			js := found.followers[i%len(found.followers)]
			_, err := js.Publish(ctx, failoverStream, nextValue(), jetstream.WithRetryAttempts(0))
			if err == nil {
				committed <- struct{}{}
			}
		}()
		select {
		case <-committed:
			fmt.Println("committed")
			return
		case <-time.After(probeInterval):
		}
	}
}
