package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"quorum/bench/loop"
)

// measureGets writes so many keys, a multiple of 1,000. It then reads one random key after the
// other from the leader, with the linearizable Range that is etcd's default.
func measureGets(addresses []string, keysText, secondsText string) {
	count, badCount := strconv.Atoi(keysText)
	length, badLength := time.ParseDuration(secondsText + "s")
	if badCount != nil || badLength != nil {
		log.Fatal("usage: client etcd-get HOST:PORT,... KEYS SECONDS")
	}
	client, ctx := connect(etcdLeader, addresses), context.Background()
	key := func(number int) string { return fmt.Sprintf("k%07d", number) }
	var writers sync.WaitGroup
	for writer := range 10 {
		writers.Go(func() {
			for first := 100 * writer; first < count; first += 1000 {
				puts := make([]clientv3.Op, 100)
				for i := range puts {
					puts[i] = clientv3.OpPut(key(first+i), string(value))
				}
				if _, err := client.Txn(ctx).Then(puts...).Commit(); err != nil {
					log.Fatal(err)
				}
			}
		})
	}
	writers.Wait()
	load := loop.Load{Outstanding: 1, Records: 1, Warmup: length / 10, Length: length}
	result := loop.Run(loop.SystemClock{}, load, func() error {
		answer, err := client.Get(ctx, key(rand.IntN(count)))
		if err != nil || answer.Count != 1 {
			log.Fatalf("a Range has not found its key: %v", err)
		}
		return nil
	}, func(string) {})
	if err := json.NewEncoder(os.Stdout).Encode(result); err != nil {
		log.Fatal(err)
	}
}
