package main

import (
	"context"
	"errors"
	"log"
	"strconv"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

type etcdStore struct{ client *clientv3.Client }

func connectEtcd(address, _ string, _ int32) store {
	// The client would log each failed call of each holder.
	config := clientv3.Config{Endpoints: []string{address}, Logger: zap.NewNop()}
	return etcdStore{must(clientv3.New(config))}
}

func (e etcdStore) leads(ctx context.Context) (bool, error) {
	status, err := etcdserverpb.NewMaintenanceClient(e.client.ActiveConnection()).Status(ctx,
		&etcdserverpb.StatusRequest{})
	return err == nil && status.Leader == status.Header.MemberId, err
}

func (e etcdStore) transfer(ctx context.Context, to store) error {
	members := must(to.(etcdStore).client.MemberList(ctx))
	_, err := e.client.MoveLeader(ctx, members.Header.MemberId)
	return err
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

func (e etcdStore) putIf(ctx context.Context, key, version string) (string, error) {
	same := clientv3.Compare(clientv3.ModRevision(key), "=", must(strconv.ParseInt(version, 10, 64)))
	answer, err := e.client.Txn(ctx).If(same).Then(clientv3.OpPut(key, string(nextValue()))).Commit()
	if err != nil {
		return "", err
	}
	if !answer.Succeeded {
		return "", errCondition
	}
	return strconv.FormatInt(answer.Header.Revision, 10), nil
}

func (e etcdStore) list(ctx context.Context, prefix string) (int, error) {
	answer, err := e.client.Get(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return 0, err
	}
	return len(answer.Kvs), nil
}

func (e etcdStore) watch(ctx context.Context, prefix string, changed func(string, bool)) {
	messages := e.client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	if first := <-messages; !first.Created {
		log.Fatalf("the watch of %s has not begun: %v", prefix, first.Err())
	}
	go func() {
		for message := range messages {
			check(message.Err())
			for _, event := range message.Events {
				changed(string(event.Kv.Key), event.Type == clientv3.EventTypeDelete)
			}
		}
	}()
}

// acquire rounds the TTL down to whole seconds, so that etcd's deadline is never the later one.
func (e etcdStore) acquire(ctx context.Context, key string, ttl time.Duration) (lease, error) {
	granted, err := e.client.Grant(ctx, int64(ttl.Seconds()))
	if err != nil {
		return lease{}, err
	}
	held := lease{key, int64(granted.ID), ttl}
	_, err = e.client.Put(ctx, key, held.owner(), clientv3.WithLease(granted.ID))
	return held, err
}

func (e etcdStore) renew(ctx context.Context, held lease) error {
	_, err := e.client.KeepAliveOnce(ctx, clientv3.LeaseID(held.id))
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return errCondition
	}
	return err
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

// locker makes the session once, so that a lock does not pay for a lease.
func (e etcdStore) locker(ctx context.Context, key string) func() error {
	mutex := concurrency.NewMutex(must(concurrency.NewSession(e.client)), key)
	return func() error {
		check(mutex.Lock(ctx))
		return mutex.Unlock(ctx)
	}
}

func (e etcdStore) writes(ctx context.Context, prefix string) (map[string]int, error) {
	answer, err := e.client.Get(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return nil, err
	}
	counts := map[string]int{}
	for _, entry := range answer.Kvs {
		counts[string(entry.Key)] = int(entry.Version)
	}
	return counts, nil
}

func (e etcdStore) committer(context.Context) writer {
	return func(ctx context.Context, key, version string) (string, error) {
		return untilOutcome(ctx, func(bool) (string, error) { return e.putIf(ctx, key, version) })
	}
}

// clientWatch has gRPC's shortest keepalive time. Without one, it never leaves a frozen node.
func (etcdStore) clientWatch(ctx context.Context, addresses []string, prefix string) func() error {
	client := must(clientv3.New(clientv3.Config{Endpoints: addresses, Logger: zap.NewNop(),
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: time.Second}))
	messages := client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	<-messages
	return func() error {
		for message := range messages {
			if len(message.Events) > 0 {
				return nil
			}
		}
		return errors.New("the watch has ended")
	}
}
