package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// The open connections, by address.
var (
	natsConnections = map[string]*nats.Conn{}
	natsMutex       sync.Mutex
)

func dialNats(address string) (_ *nats.Conn, err error) {
	natsMutex.Lock()
	defer natsMutex.Unlock()
	if natsConnections[address] == nil {
		natsConnections[address], err = nats.Connect(address)
	}
	return natsConnections[address], err
}

// streamWriters returns a writer for each of so many streams, whose names begin with the prefix.
func streamWriters(addresses []string, prefix string, streams int) []writer {
	writers := make([]writer, streams)
	// Each new stream waits for its election, so several are created at a time.
	var creating sync.WaitGroup
	slots := make(chan struct{}, 16)
	for i := range writers {
		slots <- struct{}{}
		creating.Go(func() {
			writers[i] = connect(func(addresses []string) (writer, error) {
				return connectNats(addresses, fmt.Sprint(prefix, i))
			}, addresses)
			<-slots
		})
	}
	creating.Wait()
	return writers
}

// connectStreams divides the open calls evenly among the streams.
func connectStreams(addresses []string, streams, outstanding int) writer {
	writers := streamWriters(addresses, "bench", streams)
	if streams == 1 {
		return writers[0]
	}
	idle := make(chan writer, outstanding)
	for i := range outstanding {
		idle <- writers[i%streams]
	}
	return func(records int) error {
		write := <-idle
		defer func() { idle <- write }()
		return write(records)
	}
}

func connectNats(addresses []string, subject string) (writer, error) {
	config := jetstream.StreamConfig{Name: subject, Storage: jetstream.FileStorage, Replicas: 3}
	for _, address := range addresses {
		connection, err := dialNats(address)
		if err != nil {
			return nil, err
		}
		// The loop limits the open calls, so the library need not.
		js, err := jetstream.New(connection, jetstream.WithPublishAsyncMaxPending(1<<30))
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		stream, err := js.CreateStream(ctx, config)
		cancel()
		if err != nil {
			return nil, err
		}
		if stream.CachedInfo().Cluster.Leader == connection.ConnectedServerName() {
			return natsWriter(js, subject), nil
		}
	}
	return nil, errors.New("no server of NATS says that it leads the stream")
}

// natsWriter publishes all records before it waits for the first. They have no key, because
// JetStream would keep an index of their subjects.
func natsWriter(js jetstream.JetStream, subject string) writer {
	return func(records int) error {
		acks := make([]jetstream.PubAckFuture, records)
		for i := range acks {
			var err error
			if acks[i], err = js.PublishAsync(subject, nextValue()); err != nil {
				return err
			}
		}
		// One timer for the call is cheaper than the library's timer for each record.
		deadline := time.NewTimer(callTimeMax)
		defer deadline.Stop()
		for _, ack := range acks {
			select {
			case <-ack.Ok():
			case err := <-ack.Err():
				return err
			case <-deadline.C:
				return errors.New("no acknowledgement in time")
			}
		}
		return nil
	}
}
