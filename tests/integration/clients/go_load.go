// Writes and reads through the Go client until its input ends, while go_client_cases.py breaks the
// cluster. It fails unless each reader gets each record once and in order.
//
// usage: go_load HOST:PORT,... TOPIC [TLS_DIR TOKEN_FILE]
//
// It answers each line of its input when all readers have got new records. The answer has the
// numbers of the records, of the retries, and of the streams whose token has expired.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
)

const (
	keys = 50
	// Replaces the client's 30 seconds, which a starved machine may need for one election.
	patience = 20 * time.Minute
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// counts holds the next number of each key. The values of a key are 0, 1, 2 and so on.
type counts struct {
	mutex sync.Mutex
	next  map[string]int
	total atomic.Int64
}

func (c *counts) see(key string, value []byte) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if string(value) != strconv.Itoa(c.next[key]) {
		log.Fatalf("%s has the value %s instead of %d", key, value, c.next[key])
	}
	c.next[key]++
	c.total.Add(1)
}

// read starts a Tail, a Table and a Follow on each partition.
func read(ctx context.Context, client *quorum.Client, topic string, partitions uint32) []*counts {
	stub := pb.NewLogServiceClient(client.Conn())
	tails, tables := &counts{next: map[string]int{}}, &counts{next: map[string]int{}}
	follows := &counts{next: map[string]int{}}
	for partition := range partitions {
		go func() {
			for entry, err := range client.Tail(ctx, topic, partition, nil) {
				tails.see(string(must(entry, err).Key), entry.Value)
			}
		}()
		table := must(client.Table(ctx, topic, partition, &quorum.TableOptions{OnChange: tables.see}))
		go func() {
			<-table.Done()
			log.Fatal(table.Err())
		}()
		go func() {
			log.Fatal(quorum.Follow(ctx, stub, topic, partition, 0, func(_ int64, r *pb.Record) bool {
				follows.see(string(r.Key), r.Value)
				return true
			}))
		}()
	}
	return []*counts{tails, tables, follows}
}

func await(readers []*counts, total int64) {
	for _, reader := range readers {
		for reader.total.Load() < total {
			time.Sleep(5 * time.Millisecond)
		}
	}
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	// At the end of main, the readers would report a cancelled context as a failure.
	time.AfterFunc(patience, cancel)
	topic := os.Args[2]
	var sent, retries, expiries atomic.Int64
	options := []grpc.DialOption{quorum.WithRetryHook(func(err error) {
		retries.Add(1)
		if quorum.Reason(err) == "CREDENTIAL_EXPIRED" {
			expiries.Add(1)
		}
	})}
	if len(os.Args) == 5 {
		options = append(options, quorum.WithTLSDir(os.Args[3]), quorum.WithTokenFile(os.Args[4]))
	}
	client := must(quorum.Connect(ctx, os.Args[1], options...))
	// The small buffer keeps the load moderate, and appends on their way at all times.
	limits := &quorum.ProducerOptions{BufferBytes: 64 << 10, Timeout: patience}
	producer := must(client.Producer(ctx, topic, limits))
	named := must(client.NamedProducer(ctx, topic, 0, "owner", limits))
	readers := read(ctx, client, topic, producer.Partitions())
	var stopped atomic.Bool
	var writers sync.WaitGroup
	writers.Go(func() {
		for i := 0; !stopped.Load(); i++ {
			sent.Add(1)
			producer.Send(ctx, quorum.Record{
				Key: fmt.Append(nil, "key-", i%keys), Value: fmt.Append(nil, i/keys)})
		}
		must(0, producer.Close(ctx))
	})
	writers.Go(func() {
		for i := 0; !stopped.Load(); i++ {
			sent.Add(1)
			must(named.Put(ctx, "named", fmt.Append(nil, i)))
		}
	})
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		await(readers, sent.Load()+1000)
		fmt.Println(sent.Load(), retries.Load(), expiries.Load())
	}
	stopped.Store(true)
	writers.Wait()
	await(readers, sent.Load())
	fmt.Println(sent.Load(), retries.Load(), expiries.Load())
}
