// Command keys gives web/color a default, and then prints the keys below web/ after each change.
//
// usage: keys HOST:PORT,... TOPIC
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"slices"
	"strings"

	quorum "github.com/quorum-log/quorum/client/go"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: keys HOST:PORT,... TOPIC")
	}
	ctx := context.Background()
	client, err := quorum.Connect(ctx, os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	kv := client.KV(os.Args[2])

	_, err = kv.Put(ctx, "web/color", []byte("blue"), &quorum.PutOptions{If: quorum.IfAbsent()})
	if errors.Is(err, quorum.ErrUnknown) {
		log.Print(err) // The watch shows whether the key has a value.
	} else if err != nil && !errors.Is(err, quorum.ErrConflict) {
		log.Fatal(err)
	}

	for changes, err := range kv.Watch(ctx, "web/") {
		if err != nil {
			log.Fatal(err)
		}
		var line []string
		for _, key := range slices.Sorted(maps.Keys(changes.Rows)) {
			line = append(line, key+"="+string(changes.Rows[key].Value))
		}
		fmt.Println(strings.Join(line, " "))
	}
}
