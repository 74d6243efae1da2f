package main

// The users of the topic "small". They have bare stubs and repeat no call, so that no error hides.

import (
	"context"
	"fmt"
	"log"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

const smallTopic, lockTTL = "small", 15 * time.Second

// A smallUser holds a lock, a watch and a conditional counter through one node.
type smallUser struct {
	keys pb.KeyServiceClient
	// The address of the node, with which all keys of this user begin.
	name string
	// The counter as the writer knows it, and as the watch has reported it.
	count   int64
	watched atomic.Int64
}

func (u *smallUser) require(what string, err error) {
	if err != nil {
		log.Fatalf("the small topic at %s: %s: %v", u.name, what, err)
	}
}

func (u *smallUser) request(key, value string) *pb.PutRequest {
	return &pb.PutRequest{Topic: smallTopic, KeyKind: &pb.PutRequest_Key{Key: u.name + key},
		ValueKind: &pb.PutRequest_Value{Value: value}}
}

// acquire returns the request that renews the lock.
func (u *smallUser) acquire(ctx context.Context, key string) *pb.PutRequest {
	request := u.request(key, u.name)
	request.Ttl, request.Condition = durationpb.New(lockTTL), &pb.PutRequest_IfAbsent{IfAbsent: true}
	_, err := u.keys.Put(ctx, request)
	u.require("take a lock", err)
	request.Condition = &pb.PutRequest_IfValue{IfValue: u.name}
	return request
}

// hold renews a lock by the rules of a holder, for the last time after `running` has ended.
func (u *smallUser) hold(ctx, running context.Context) {
	sent := time.Now()
	renewal := u.acquire(ctx, "/lock")
	for more := true; more; {
		more = pause(running, time.Until(sent.Add(lockTTL/3)))
		held, cancel := context.WithDeadline(ctx, sent.Add(lockTTL*9/10))
		sent = time.Now()
		_, err := u.keys.Put(held, renewal)
		cancel()
		u.require("the lock is lost", err)
	}
}

// increment works under a new lock, because a limit may refuse new leases and still renew old ones.
func (u *smallUser) increment(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	lock := u.acquire(ctx, "/turn")
	request := u.request("/counter", fmt.Sprint(u.count+1))
	found, err := u.keys.Get(ctx, &pb.GetKeyRequest{Topic: smallTopic,
		KeyKind: &pb.GetKeyRequest_Key{Key: request.GetKey()}})
	u.require("get the counter", err)
	if value := found.GetEntry().GetValue(); value != fmt.Sprint(u.count) {
		u.require("get the counter", fmt.Errorf("it is %q after %d increments", value, u.count))
	}
	request.Condition = &pb.PutRequest_IfVersion{IfVersion: found.Entry.Version}
	_, err = u.keys.Put(ctx, request)
	u.require("increment the counter", err)
	u.count++
	_, err = u.keys.Delete(ctx, &pb.DeleteRequest{Topic: smallTopic,
		KeyKind:   &pb.DeleteRequest_Key{Key: lock.GetKey()},
		Condition: &pb.DeleteRequest_IfValue{IfValue: u.name}})
	u.require("release a lock", err)
}

// watch requires each value of the counter once and in order. Only a reset may skip some.
func (u *smallUser) watch(ctx context.Context) {
	stream, err := u.keys.Watch(ctx, &pb.WatchRequest{Topic: smallTopic,
		Keys: &pb.WatchRequest_Key{Key: u.name + "/counter"}})
	u.require("watch", err)
	for synced := false; ; {
		message, err := stream.Recv()
		u.require("watch", err)
		synced = synced && !message.Reset_
		for _, entry := range message.Entries {
			value := must(strconv.ParseInt(entry.GetValue(), 10, 64))
			if last := u.watched.Swap(value); synced && value != last+1 {
				u.require("watch", fmt.Errorf("%d follows %d", value, last))
			}
		}
		synced = synced || message.Synced
	}
}

func (u *smallUser) run(running context.Context) {
	ctx := context.Background()
	_, err := u.keys.Put(ctx, u.request("/counter", "0"))
	u.require("create the counter", err)
	go u.watch(ctx)
	var holder sync.WaitGroup
	holder.Go(func() { u.hold(ctx, running) })
	for pause(running, 200*time.Millisecond) {
		u.increment(ctx)
	}
	holder.Wait()
	insist("the small topic's watch", func(context.Context) error {
		if seen := u.watched.Load(); seen != u.count {
			return fmt.Errorf("it shows %d of %d increments", seen, u.count)
		}
		return nil
	})
	fmt.Printf("      %d increments at %s\n", u.count, u.name)
}
