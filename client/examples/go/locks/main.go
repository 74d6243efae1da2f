// Command locks is a replicated lock service whose leases expire. docs/machine.md explains it.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"time"
	"unicode/utf8"

	quorum "github.com/quorum-log/quorum/client/go"
)

type server struct {
	state   *locks
	machine *quorum.Machine
}

const usage = `usage: PUT /LOCK?owner=NAME&ttl=30s                  acquires
       PUT /LOCK?owner=NAME&ttl=30s&epoch=E&token=T  renews
       PUT /LOCK?owner=NAME&ttl=0&epoch=E&token=T    releases`

func parse(r *http.Request) (c command, valid bool) {
	ttl, err := time.ParseDuration(r.FormValue("ttl"))
	c = command{commandVersion, r.PathValue("lock"), r.FormValue("owner"), ttl, fencingToken{}}
	valid = err == nil && c.Owner != "" && utf8.ValidString(c.Lock+" "+c.Owner)
	if !r.Form.Has("epoch") && !r.Form.Has("token") {
		return c, valid && ttl > 0
	}
	epoch, badEpoch := strconv.ParseInt(r.FormValue("epoch"), 10, 64)
	token, badToken := strconv.ParseInt(r.FormValue("token"), 10, 64)
	c.fencingToken = fencingToken{epoch, token}
	return c, valid && ttl >= 0 && badEpoch == nil && badToken == nil && token > 0
}

func (s server) put(w http.ResponseWriter, r *http.Request) {
	c, valid := parse(r)
	if !valid {
		http.Error(w, usage, http.StatusBadRequest)
		return
	}
	data, _ := json.Marshal(c)
	result, err := s.machine.Propose(r.Context(), data)
	after, _ := result.(outcome)
	if after.refused {
		w.WriteHeader(http.StatusConflict)
	}
	respond(w, after.lease, err)
}

func (s server) get(w http.ResponseWriter, r *http.Request) {
	var held lease
	err := s.machine.Sync(r.Context())
	if err == nil {
		err = s.machine.View(func() error {
			held = s.state.Leases[r.PathValue("lock")]
			return nil
		})
	}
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
		err := s.machine.View(func() error {
			for _, held := range s.state.Leases {
				overdue = overdue || held.Expires.Before(now)
			}
			return nil
		})
		if err == nil && overdue {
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
