package main

import (
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"

	"quorum/bench/loop"
)

// serveFar is the client of the run `far`. In NATS, each partition is a stream. etcd has none.
func serveFar(system string, addresses []string, valueBytes string) {
	size, err := strconv.Atoi(valueBytes)
	if err != nil || size < 0 || system != "etcd" && system != "nats" {
		log.Fatal("usage: client far (etcd | nats) HOST:PORT,... VALUE_BYTES")
	}
	valueSize = size
	for i := range keys {
		keys[i] = fmt.Sprintf("k%07d", i)
	}
	err = loop.Serve(os.Stdin, os.Stdout, func(target loop.Target) (writes []loop.Write) {
		var writers []writer
		if system == "etcd" {
			writers = slices.Repeat([]writer{connect(connectEtcd, addresses)}, target.Partitions)
		} else {
			writers = streamWriters(addresses, target.Topic, target.Partitions)
		}
		for _, write := range writers {
			writes = append(writes, loop.Write(write))
		}
		return writes
	}, nil)
	if err != nil {
		log.Fatal(err)
	}
}
