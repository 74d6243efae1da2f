package main

// The rules on which a user of the lock relies, as a model for Porcupine.

import (
	"net/http"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	quorum "github.com/quorum-log/quorum/client/go"
)

// request without an owner is a GET.
type request struct {
	owner string
	ttl   time.Duration
	token fencingToken
	// By the wall clock, which the node shares.
	sent, ended time.Time
}

// response has the status 0 if the outcome is unknown.
type response struct {
	status int
	lease
}

// holding is the state of one lock.
type holding struct {
	owner string
	// The highest token that anybody has seen.
	token fencingToken
	// Whether the present token is a newer one, whose response was lost.
	hidden bool
	// The owner counts on the lock until then, in milliseconds.
	promised int64
}

func (a fencingToken) above(b fencingToken) bool {
	return quorum.Token{Epoch: a.Epoch, Offset: a.Token}.Compare(
		quorum.Token{Epoch: b.Epoch, Offset: b.Token}) > 0
}

func (h holding) freed() holding { return holding{token: h.token} }

func (h holding) extended(r request) holding {
	h.owner, h.promised = r.owner, max(h.promised, r.sent.UnixMilli()+r.ttl.Milliseconds())
	return h
}

// after returns the state after a request, and the status of its response.
func (h holding) after(r request) (holding, int) {
	acquires := r.token == fencingToken{}
	current := h.owner == r.owner && h.token == r.token && !h.hidden
	switch {
	case r.owner == "":
		return h, http.StatusOK
	case acquires && (h.owner == "" || h.owner == r.owner):
		h.hidden = true
		return h.extended(r), http.StatusOK
	case !current:
		return h, http.StatusConflict
	case r.ttl == 0:
		return h.freed(), http.StatusOK
	}
	return h.extended(r), http.StatusOK
}

// shown reports whether a response may have this lease, and learns a hidden token from it.
func (h holding) shown(l lease) (holding, bool) {
	if h.hidden && l.above(h.token) {
		h.token, h.hidden = l.fencingToken, false
	}
	return h, l.Owner == h.owner && (l.Owner == "" || !h.hidden && l.fencingToken == h.token)
}

func step(state, input, output any) (next []any) {
	r, got, befores := input.(request), output.(response), []holding{state.(holding)}
	if h := befores[0]; h.owner != "" && r.ended.UnixMilli() >= h.promised {
		befores = append(befores, h.freed())
	}
	for _, before := range befores {
		h, status := before.after(r)
		if got.status == 0 {
			next = append(next, before, h)
		} else if h, fits := h.shown(got.lease); fits && status == got.status {
			next = append(next, h)
		}
	}
	return next
}

func isLinearizable(history []porcupine.Operation) bool {
	model := porcupine.NondeterministicModel{Init: func() []any { return []any{holding{}} },
		Step: step}
	return porcupine.CheckOperations(model.ToModel(), history)
}

func TestTheModelRejectsTwoOwnersAndATokenThatFalls(t *testing.T) {
	check := func(annsTTL time.Duration, bobsToken int64) bool {
		grant := func(at int64, owner string, ttl time.Duration, token int64) porcupine.Operation {
			now := noon.Add(time.Duration(at) * time.Minute)
			return porcupine.Operation{Call: at, Return: at,
				Input:  request{owner: owner, ttl: ttl, sent: now, ended: now},
				Output: response{http.StatusOK, lease{Owner: owner, fencingToken: fencingToken{1, token}}}}
		}
		return isLinearizable([]porcupine.Operation{
			grant(0, "ann", annsTTL, 5), grant(1, "bob", time.Hour, bobsToken)})
	}
	if !check(time.Second, 6) || check(time.Hour, 6) || check(time.Second, 5) {
		t.Error("the model must accept only a later owner with a higher token")
	}
}
