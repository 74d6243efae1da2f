// The member in Go for lead_scenarios.py, which describes its input and its output.
//
// usage: lead_member HOST:PORT,... TOPIC MEMBER
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
)

// Closed by the line "count".
var counting = make(chan struct{})

func work(ctx context.Context, shard *quorum.Shard) error {
	partition, token, n := shard.Partition(), shard.Token().Offset, 0
	if value, found := shard.Table().Get("n"); found {
		if _, err := fmt.Sscan(string(value), &n); err != nil {
			return err
		}
	}
	fmt.Println("own", partition, token, shard.Table().Len(), n)
	select {
	case <-counting:
	case <-ctx.Done():
	}
	for ctx.Err() == nil {
		n++
		if _, err := shard.Put(ctx, "n", fmt.Append(nil, n, token)); err != nil {
			break
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
		}
	}
	<-ctx.Done()
	fmt.Println("end", partition, token)
	return nil
}

func main() {
	ctx, leave := context.WithCancel(context.Background())
	go func() {
		defer leave()
		count := sync.OnceFunc(func() { close(counting) })
		for input := bufio.NewScanner(os.Stdin); input.Scan(); {
			count()
		}
	}()
	client, err := quorum.Connect(context.Background(), os.Args[1])
	if err == nil {
		options := &quorum.LeadOptions{Member: os.Args[3], Address: "at-" + os.Args[3]}
		err = client.LeadWith(ctx, os.Args[2], options, work)
	}
	switch {
	case err == nil:
		fmt.Println("exit ok")
	case errors.Is(err, quorum.ErrMemberReplaced):
		fmt.Println("exit replaced")
	default:
		fmt.Printf("exit error %q\n", err)
	}
}
