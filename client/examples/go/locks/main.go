// Command locks is a replicated lock service whose leases expire. docs/machine.md explains it.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"log"
	"maps"
	"net/http"
	"os"
	"time"
	"unicode/utf8"

	quorum "github.com/quorum-log/quorum/client/go"
)

// command acquires or renews a lock, or releases it if the TTL is 0.
type command struct {
	Lock, Owner string
	TTL         time.Duration
}

type lease struct {
	Owner   string    `json:"owner"`
	Token   int64     `json:"token"` // a fencing token, which rises with each new owner
	Expires time.Time `json:"expires"`
}

type locks struct {
	Leases    map[string]lease
	LastToken int64
}

// Apply returns the lock's lease after the command. An empty command only expires leases.
func (l *locks) Apply(data []byte, now time.Time) any {
	maps.DeleteFunc(l.Leases, func(_ string, held lease) bool { return !held.Expires.After(now) })
	var c command
	if json.Unmarshal(data, &c) != nil {
		return lease{}
	}
	switch held, taken := l.Leases[c.Lock]; {
	case taken && held.Owner != c.Owner: // The caller learns who has the lock.
	case c.TTL == 0:
		delete(l.Leases, c.Lock)
	case taken:
		l.Leases[c.Lock] = lease{c.Owner, held.Token, now.Add(c.TTL)}
	default:
		l.LastToken++
		l.Leases[c.Lock] = lease{c.Owner, l.LastToken, now.Add(c.TTL)}
	}
	return l.Leases[c.Lock]
}

func (l *locks) Snapshot() func(io.Writer) error {
	captured := locks{maps.Clone(l.Leases), l.LastToken}
	return func(to io.Writer) error { return json.NewEncoder(to).Encode(captured) }
}

func (l *locks) Restore(from io.Reader) error {
	clear(l.Leases)
	return json.NewDecoder(from).Decode(l)
}

type server struct {
	state   *locks
	machine *quorum.Machine
}

func (s server) put(w http.ResponseWriter, r *http.Request) {
	ttl, err := time.ParseDuration(r.FormValue("ttl"))
	c := command{r.PathValue("lock"), r.FormValue("owner"), ttl}
	if err != nil || ttl < 0 || c.Owner == "" || !utf8.ValidString(c.Lock+" "+c.Owner) {
		http.Error(w, "usage: PUT /LOCK?owner=NAME&ttl=30s", http.StatusBadRequest)
		return
	}
	data, _ := json.Marshal(c)
	result, err := s.machine.Propose(r.Context(), data)
	held, _ := result.(lease)
	if held.Owner != "" && held.Owner != c.Owner {
		w.WriteHeader(http.StatusConflict)
	}
	respond(w, held, err)
}

func (s server) get(w http.ResponseWriter, r *http.Request) {
	var held lease
	err := s.machine.Sync(r.Context())
	s.machine.View(func() { held = s.state.Leases[r.PathValue("lock")] })
	respond(w, held, err)
}

func respond(w http.ResponseWriter, held lease, err error) {
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	} else if held.Owner == "" {
		io.WriteString(w, "{}\n")
	} else {
		json.NewEncoder(w).Encode(held)
	}
}

// expire proposes an empty command while a lease is overdue, because only commands advance time.
func (s server) expire(ctx context.Context) {
	for now := range time.Tick(250 * time.Millisecond) {
		overdue := false
		s.machine.View(func() {
			for _, held := range s.state.Leases {
				overdue = overdue || held.Expires.Before(now)
			}
		})
		if overdue {
			s.machine.Propose(ctx, nil) // The next tick retries after an error.
		}
	}
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: locks HOST:PORT")
	}
	ctx, state := context.Background(), &locks{Leases: map[string]lease{}}
	client, err := quorum.Connect(ctx, cmp.Or(os.Getenv("QUORUM_BOOTSTRAP"), "127.0.0.1:7101"))
	if err != nil {
		log.Fatal(err)
	}
	machine, err := client.Machine(ctx, "locks", 0, state, nil)
	if err != nil {
		log.Fatal(err)
	}
	s := server{state, machine}
	http.HandleFunc("PUT /{lock}", s.put)
	http.HandleFunc("GET /{lock}", s.get)
	go s.expire(ctx)
	go func() { log.Fatal(http.ListenAndServe(os.Args[1], nil)) }()
	<-machine.Done()
	log.Fatal(machine.Err())
}
