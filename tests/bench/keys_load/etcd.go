package main

import (
	"context"
	"crypto/tls"
	"log"
	"os"
	"strconv"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

type etcdStore struct{ client *clientv3.Client }

func connectEtcd(address, _ string, _ int32) store {
	// The client would log each failed search for the leader.
	config := clientv3.Config{Endpoints: []string{address}, Logger: zap.NewNop()}
	if os.Getenv("KEYS_LOAD_SECURE") != "" {
		// Each member has signed its own certificate. The check would only be part of the handshake.
		config.TLS = &tls.Config{InsecureSkipVerify: true}
	}
	return etcdStore{must(clientv3.New(config))}
}

func (e etcdStore) leads(ctx context.Context) (bool, error) {
	status, err := etcdserverpb.NewMaintenanceClient(e.client.ActiveConnection()).Status(ctx,
		&etcdserverpb.StatusRequest{})
	return err == nil && status.Leader == status.Header.MemberId, err
}

func (e etcdStore) put(ctx context.Context, keys ...string) (err error) {
	if len(keys) == 1 {
		_, err = e.client.Put(ctx, keys[0], string(nextValue()))
		return err
	}
	var puts []clientv3.Op
	for _, key := range keys {
		puts = append(puts, clientv3.OpPut(key, string(nextValue())))
	}
	_, err = e.client.Txn(ctx).Then(puts...).Commit()
	return err
}

func (e etcdStore) get(ctx context.Context, key string) (string, error) {
	answer, err := e.client.Get(ctx, key)
	if err != nil || len(answer.Kvs) == 0 {
		return "", err
	}
	return strconv.FormatInt(answer.Kvs[0].ModRevision, 10), nil
}

func (e etcdStore) watch(ctx context.Context, prefix string, changed func(string)) {
	messages := e.client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	if first := <-messages; !first.Created {
		log.Fatalf("the watch of %s has not begun: %v", prefix, first.Err())
	}
	go func() {
		for message := range messages {
			check(message.Err())
			for _, event := range message.Events {
				changed(string(event.Kv.Key))
			}
		}
	}()
}

func (e etcdStore) acquire(ctx context.Context, key string, ttl time.Duration) (lease, error) {
	granted, err := e.client.Grant(ctx, int64(ttl.Seconds()))
	if err != nil {
		return lease{}, err
	}
	held := lease{key, int64(granted.ID), ttl}
	_, err = e.client.Put(ctx, key, held.owner(), clientv3.WithLease(granted.ID))
	return held, err
}

// renewer keeps one stream, as the client's KeepAlive does. KeepAliveOnce opens one for each call.
func (e etcdStore) renewer(ctx context.Context, held lease) func() error {
	stream := must(etcdserverpb.NewLeaseClient(e.client.ActiveConnection()).LeaseKeepAlive(ctx))
	return func() error {
		check(stream.Send(&etcdserverpb.LeaseKeepAliveRequest{ID: held.id}))
		if must(stream.Recv()).TTL <= 0 {
			return errCondition
		}
		return nil
	}
}
