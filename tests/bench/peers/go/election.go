package main

import (
	"context"
	"fmt"
	"log"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// campaign runs one election of etcd for each shard, all with one lease. The winner makes a write
// that is fenced by its key, and prints the line of tests/bench/lead_member.go.
func campaign(addresses []string, topic, name, shards, ttlSeconds string) {
	client := must(clientv3.New(clientv3.Config{Endpoints: addresses}))
	ttl := concurrency.WithTTL(must(strconv.Atoi(ttlSeconds)))
	session := must(concurrency.NewSession(client, ttl))
	for shard := range must(strconv.Atoi(shards)) {
		go func() {
			ctx, key := context.Background(), fmt.Sprint(topic, "/", shard)
			election := concurrency.NewElection(session, "election/"+key)
			must(0, election.Campaign(ctx, name))
			leads := clientv3.Compare(clientv3.CreateRevision(election.Key()), "=", election.Rev())
			if must(client.Txn(ctx).If(leads).Then(clientv3.OpPut(key, name)).Commit()).Succeeded {
				fmt.Println("own", name, shard, time.Now().UnixNano())
			}
		}()
	}
	<-session.Done()
	log.Fatal("the lease is lost")
}
