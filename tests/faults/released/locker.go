// Obeys the commands `lock` and `unlock` of the role `kv`, with the released library.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
)

func main() {
	ctx, commands := context.Background(), bufio.NewScanner(os.Stdin)
	hold := func(_ context.Context, lock *quorum.Lock) error {
		fmt.Println("locked", lock.Token().Offset)
		commands.Scan()
		return nil
	}
	client, err := quorum.Connect(ctx, os.Args[1])
	for err == nil && commands.Scan() {
		words := strings.Fields(commands.Text())
		ttl, _ := time.ParseDuration(words[2] + "ms")
		err = client.KV(os.Args[2]).Lock(ctx, words[1], &quorum.LockOptions{TTL: ttl}, hold)
	}
	if err != nil {
		log.Fatal(err)
	}
}
