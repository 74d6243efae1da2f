package main

import (
	"encoding/json"
	"io"
	"maps"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
)

const commandVersion = 1

// command acquires a lock. With a token, it renews that lease, or releases it if the TTL is 0.
type command struct {
	Version     int
	Lock, Owner string
	TTL         time.Duration
	fencingToken
}

// fencingToken is the log position of an acquisition. Compare the epoch first.
type fencingToken struct {
	Epoch int64 `json:"epoch"`
	Token int64 `json:"token"`
}

type lease struct {
	Owner string `json:"owner"`
	fencingToken
	Expires time.Time `json:"expires"`
}

// outcome has the lock's lease after a command.
type outcome struct {
	lease
	refused bool
}

type locks struct {
	Leases    map[string]lease
	LastToken int64 // only for commands of version 0
	position  fencingToken
}

func (l *locks) SetPosition(at quorum.Token) { l.position = fencingToken{at.Epoch, at.Offset} }

// Apply returns an outcome. An empty command only expires leases.
func (l *locks) Apply(data []byte, now time.Time) any {
	maps.DeleteFunc(l.Leases, func(_ string, held lease) bool { return !held.Expires.After(now) })
	var c command
	if json.Unmarshal(data, &c) != nil {
		return outcome{refused: true}
	}
	if c.Version == 0 {
		return l.applyVersion0(c, now)
	}
	// Any command may arrive late, after its sender has given up and sent newer ones. So only a
	// release shortens a lease, and each acquisition gets a new token, which no earlier release has.
	held, taken := l.Leases[c.Lock]
	acquires := c.fencingToken == fencingToken{}
	switch {
	case taken && held.Owner != c.Owner, !acquires && c.fencingToken != held.fencingToken:
		return outcome{held, true}
	case acquires:
		held.Owner, held.fencingToken = c.Owner, l.position
	case c.TTL == 0:
		delete(l.Leases, c.Lock)
		return outcome{}
	}
	if expires := now.Add(c.TTL); expires.After(held.Expires) {
		held.Expires = expires
	}
	l.Leases[c.Lock] = held
	return outcome{lease: held}
}

func (l *locks) Snapshot() func(io.Writer) error {
	captured := locks{Leases: maps.Clone(l.Leases), LastToken: l.LastToken}
	return func(to io.Writer) error { return json.NewEncoder(to).Encode(captured) }
}

func (l *locks) Restore(from io.Reader) error {
	clear(l.Leases)
	return json.NewDecoder(from).Decode(l)
}
