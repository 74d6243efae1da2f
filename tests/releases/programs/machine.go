// Loads the topic `locks`, which the lock service of any release has written, and prints its
// leases. The recorded commands only acquire locks.
package main

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"os"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
)

type lease struct {
	Owner   string    `json:"owner"`
	Epoch   int64     `json:"epoch,omitempty"`
	Token   int64     `json:"token"`
	Expires time.Time `json:"expires"`
}

type locks struct {
	Leases    map[string]lease
	LastToken int64
	position  quorum.Token
}

func (l *locks) SetPosition(at quorum.Token) { l.position = at }

func (l *locks) Apply(data []byte, now time.Time) any {
	var command struct {
		Version     int
		Lock, Owner string
		TTL         time.Duration
	}
	if json.Unmarshal(data, &command) != nil || command.Lock == "filler" {
		return nil
	}
	held := lease{command.Owner, l.position.Epoch, l.position.Offset, now.Add(command.TTL)}
	if command.Version == 0 {
		l.LastToken++
		held.Epoch, held.Token = 0, l.LastToken
	}
	l.Leases[command.Lock] = held
	return nil
}

func (l *locks) Snapshot() func(io.Writer) error {
	data, err := json.Marshal(l)
	check(err)
	return func(to io.Writer) error {
		_, err := to.Write(data)
		return err
	}
}

func (l *locks) Restore(from io.Reader) error { return json.NewDecoder(from).Decode(l) }

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx, state := context.Background(), &locks{Leases: map[string]lease{}}
	client, err := quorum.Connect(ctx, os.Args[1])
	check(err)
	machine, err := client.Machine(ctx, "locks", 0, state, nil)
	check(err)
	check(machine.Sync(ctx))
	check(machine.View(func() error { return json.NewEncoder(os.Stdout).Encode(state.Leases) }))
}
