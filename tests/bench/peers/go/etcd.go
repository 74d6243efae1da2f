package main

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// The open clients, by address.
var etcdClients = map[string]*clientv3.Client{}

func connectEtcd(addresses []string) (writer, error) {
	client, err := etcdLeader(addresses)
	if err != nil {
		return nil, err
	}
	return etcdWriter(client), nil
}

func etcdLeader(addresses []string) (*clientv3.Client, error) {
	for _, address := range addresses {
		if etcdClients[address] == nil {
			client, err := clientv3.New(clientv3.Config{Endpoints: []string{address}})
			if err != nil {
				return nil, err
			}
			etcdClients[address] = client
		}
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		status, err := etcdClients[address].Status(ctx, address)
		cancel()
		if err == nil && status.Leader == status.Header.MemberId {
			return etcdClients[address], nil
		}
	}
	return nil, errors.New("no member of etcd says that it leads")
}

// etcdWriter makes a Put, or a Txn for several records, which etcd replicates as one entry.
func etcdWriter(client *clientv3.Client) writer {
	var number atomic.Int64
	return func(records int) error {
		ctx, cancel := context.WithTimeout(context.Background(), callTimeMax)
		defer cancel()
		first := int(number.Add(int64(records)))
		if records == 1 {
			_, err := client.Put(ctx, keys[first%len(keys)], string(nextValue()))
			return err
		}
		puts := make([]clientv3.Op, records)
		for i := range puts {
			puts[i] = clientv3.OpPut(keys[(first-i)%len(keys)], string(nextValue()))
		}
		_, err := client.Txn(ctx).Then(puts...).Commit()
		return err
	}
}
