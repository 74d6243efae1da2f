// Command keys gives web/color a default, and then prints the keys below web/ after each change.
//
// usage: keys HOST:PORT,... TOPIC
package main

import (
	"context"
	"fmt"
	"log"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

// watch follows one stream. It leaves the token for the next one in the request.
func watch(
	ctx context.Context, keys pb.KeyServiceClient, request *pb.WatchRequest, rows map[string]string,
) error {
	stream, err := keys.Watch(ctx, request)
	if err != nil {
		return err
	}
	for synced := false; ; {
		message, err := stream.Recv()
		if err != nil {
			return err
		}
		if message.Reset_ {
			clear(rows)
			synced = false
		}
		for _, entry := range message.Entries {
			if entry.Deleted {
				delete(rows, entry.GetKey())
			} else {
				rows[entry.GetKey()] = entry.GetValue()
			}
		}
		request.ResumeToken = message.ResumeToken
		synced = synced || message.Synced
		if message.Synced || synced && len(message.Entries) > 0 {
			var line []string
			for _, key := range slices.Sorted(maps.Keys(rows)) {
				line = append(line, key+"="+rows[key])
			}
			fmt.Println(strings.Join(line, " "))
		}
	}
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: keys HOST:PORT,... TOPIC")
	}
	ctx, topic := context.Background(), os.Args[2]
	client, err := quorum.Connect(ctx, os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	keys := client.Keys()

	attempt, cancel := context.WithTimeout(ctx, 30*time.Second)
	_, err = keys.Put(attempt, &pb.PutRequest{
		Topic:     topic,
		KeyKind:   &pb.PutRequest_Key{Key: "web/color"},
		ValueKind: &pb.PutRequest_Value{Value: "blue"},
		Condition: &pb.PutRequest_IfAbsent{IfAbsent: true},
	})
	cancel()
	if err != nil && quorum.Reason(err) != "CONDITION_FAILED" {
		log.Fatal(err)
	}

	request := &pb.WatchRequest{Topic: topic, Keys: &pb.WatchRequest_Prefix{Prefix: "web/"}}
	for rows := map[string]string{}; ; time.Sleep(100 * time.Millisecond) {
		if err := watch(ctx, keys, request, rows); !quorum.IsRetryable(err) {
			log.Fatal(err)
		}
	}
}
