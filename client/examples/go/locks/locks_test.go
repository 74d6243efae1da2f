package main

import (
	"encoding/json"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
)

var noon = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)

// replay applies commands at noon, in epoch 3 and at the offsets from 10 on. It returns the leases.
func replay(state *locks, commands ...string) string {
	for i, command := range commands {
		state.SetPosition(quorum.Token{Epoch: 3, Offset: int64(10 + i)})
		state.Apply([]byte(command), noon)
	}
	text, _ := json.Marshal(state.Leases)
	return string(text)
}

func commandOf(query string) (text string, valid bool) {
	request := httptest.NewRequest("PUT", "/door?"+query, nil)
	request.SetPathValue("lock", "door")
	c, valid := parse(request)
	data, _ := json.Marshal(c)
	return string(data), valid
}

func TestLateCommandsTakeNothingFromALease(t *testing.T) {
	const take, release = "owner=ann&ttl=1h", "owner=ann&ttl=0&epoch=3&token=10"
	for name, c := range map[string]struct {
		queries []string
		token   string
	}{
		"repeated release":    {[]string{take, release, take, release}, "12"},
		"overtaken release":   {[]string{take, take, release}, "11"},
		"short acquisition":   {[]string{take, "owner=ann&ttl=1s"}, "11"},
		"short renewal":       {[]string{take, "owner=ann&ttl=1s&epoch=3&token=10"}, "10"},
		"release of an epoch": {[]string{take, "owner=ann&ttl=0&epoch=2&token=10"}, "10"},
		"release by another":  {[]string{take, "owner=bob&ttl=0&epoch=3&token=10"}, "10"},
	} {
		var commands []string
		for _, query := range c.queries {
			text, _ := commandOf(query)
			commands = append(commands, text)
		}
		want := `{"door":{"owner":"ann","epoch":3,"token":` + c.token +
			`,"expires":"2030-01-01T13:00:00Z"}}`
		if got := replay(&locks{Leases: map[string]lease{}}, commands...); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func TestSnapshotsAndCommandsOfVersion0KeepTheirMeaning(t *testing.T) {
	state := &locks{Leases: map[string]lease{}}
	must(0, state.Restore(strings.NewReader(`{"LastToken":6,"Leases":{
		"door":{"owner":"ann","token":5,"expires":"2031-01-01T00:00:00Z"},
		"gate":{"owner":"bob","token":6,"expires":"2031-01-01T00:00:00Z"}}}`)))
	got := replay(state,
		`{"Lock":"door","Owner":"bob","TTL":0}`, `{"Lock":"door","Owner":"ann","TTL":1000000000}`,
		`{"Lock":"gate","Owner":"bob","TTL":0}`, `{"Lock":"gate","Owner":"ann","TTL":2000000000}`)
	want := `{"door":{"owner":"ann","epoch":0,"token":5,"expires":"2030-01-01T12:00:01Z"},` +
		`"gate":{"owner":"ann","epoch":0,"token":7,"expires":"2030-01-01T12:00:02Z"}}`
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	release, valid := commandOf("owner=ann&ttl=0&epoch=0&token=5")
	if got := replay(state, release); !valid || strings.Contains(got, "door") {
		t.Errorf("the old lease was not released: %s", got)
	}
}

func TestBadRequestsAreRefused(t *testing.T) {
	for _, query := range []string{
		"ttl=1s", "owner=%FF&ttl=1s", "owner=ann", "owner=ann&ttl=-1s", "owner=ann&ttl=0",
		"owner=ann&ttl=0&token=1", "owner=ann&ttl=1s&epoch=1", "owner=ann&ttl=0&epoch=0&token=0",
		"owner=ann&ttl=-1s&epoch=1&token=1",
	} {
		if _, valid := commandOf(query); valid {
			t.Errorf("%s is accepted", query)
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
