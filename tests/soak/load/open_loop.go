package main

// Puts to the topic "small" that start at a fixed rate, whether or not the earlier ones have ended.
// A failover therefore has hundreds in doubt. They share one key, so that the topic stays small.

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

// A loop with so many open calls starts no more, so that a starved machine can catch up.
const openMax = 1000

// An openLoop puts the values 1, 2 and so on. A watch must show each once, in any order.
type openLoop struct {
	key     string
	started atomic.Int64
	// The Puts up to this one began before the watch's last reset was over, so it may miss them.
	excused atomic.Int64
	seen    sync.Map
}

func (l *openLoop) require(what string, err error) {
	if err != nil {
		log.Fatalf("the small topic's key %s: %s: %v", l.key, what, err)
	}
}

func (l *openLoop) watch(address string, onSynced func()) {
	stream, err := pb.NewKeyServiceClient(dial(address)).Watch(context.Background(),
		&pb.WatchRequest{Topic: smallTopic, Keys: &pb.WatchRequest_Key{Key: l.key}})
	l.require("watch", err)
	for synced := false; ; {
		message, err := stream.Recv()
		l.require("watch", err)
		synced = synced && !message.Reset_
		for _, entry := range message.Entries {
			value := must(strconv.ParseInt(entry.GetValue(), 10, 64))
			if first, _ := l.seen.LoadOrStore(value, entry.Version); first != entry.Version {
				l.require("watch", fmt.Errorf("value %d is stored twice", value))
			}
		}
		if !synced && message.Synced {
			synced = true
			l.excused.Store(l.started.Load())
			onSynced()
		}
	}
}

// run watches at this address.
func (l *openLoop) run(running context.Context, address string, interval time.Duration,
	put func(ctx context.Context, value string) error) {
	synced := make(chan struct{})
	go l.watch(address, sync.OnceFunc(func() { close(synced) }))
	select {
	case <-synced:
	case <-time.After(patience):
		l.require("watch", errors.New("it does not sync"))
	}
	var calls sync.WaitGroup
	open, mostOpen := make(chan struct{}, openMax), 0
	for ticks := time.Tick(interval); running.Err() == nil; <-ticks {
		open <- struct{}{}
		mostOpen = max(mostOpen, len(open))
		value := fmt.Sprint(l.started.Add(1))
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			defer cancel()
			l.require("Put "+value, put(ctx, value))
			<-open
		})
	}
	calls.Wait()
	insist("the watch of "+l.key, func(context.Context) error {
		for value := l.excused.Load() + 1; value <= l.started.Load(); value++ {
			if _, found := l.seen.Load(value); !found {
				return fmt.Errorf("it lacks Put %d", value)
			}
		}
		return nil
	})
	fmt.Printf("      %d Puts of %s, up to %d at a time; %d preceded a reset of the watch\n",
		l.started.Load(), l.key, mostOpen, l.excused.Load())
}

// putWithStub leaves each failover to the node.
func putWithStub(running context.Context, address string) {
	keys, loop := pb.NewKeyServiceClient(dial(address)), &openLoop{key: "open/stub"}
	loop.run(running, address, time.Second/200, func(ctx context.Context, value string) error {
		_, err := keys.Put(ctx, &pb.PutRequest{Topic: smallTopic,
			KeyKind: &pb.PutRequest_Key{Key: loop.key}, ValueKind: &pb.PutRequest_Value{Value: value}})
		return err
	})
}

// putBehindProxy uses KV, which reports a write that the proxy has repeated as unknown.
func putBehindProxy(running context.Context, addresses []string) {
	client := must(quorum.Connect(running, startRetryingProxy(addresses), quorum.WithDirect()))
	loop := &openLoop{key: "open/proxy"}
	var repeated atomic.Bool
	loop.run(running, addresses[0], time.Second/20, func(ctx context.Context, value string) error {
		_, err := client.KV(smallTopic).Put(ctx, loop.key, []byte(value), nil)
		if errors.Is(err, quorum.ErrUnknown) && strings.Contains(err.Error(), "a proxy") {
			repeated.Store(true)
			return nil
		}
		return err
	})
	if !repeated.Load() {
		loop.require("the proxy", errors.New("KV has reported no repeated write"))
	}
}
