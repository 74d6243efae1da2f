package quorum

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"google.golang.org/grpc/resolver"
)

type recordedStates struct {
	resolver.ClientConn
	states chan string
}

func (recorded recordedStates) UpdateState(state resolver.State) error {
	var addresses []string
	for _, address := range state.Addresses {
		addresses = append(addresses, address.Addr)
	}
	recorded.states <- fmt.Sprint(addresses)
	return nil
}

func TestOneFailureIsFollowedBySeveralLookUps(t *testing.T) {
	answers := [][]string{{"127.0.0.2", "::1"}, nil, {"127.0.0.3"}}
	list := nodeList{single: []string{"a:1"}, names: []string{"all:2"}}
	list.lookUp = func(context.Context, string) ([]string, error) {
		if len(answers) == 0 {
			return nil, errors.New("no answer")
		}
		answer := answers[0]
		answers = answers[1:]
		return answer, nil
	}
	recorded := recordedStates{states: make(chan string, lookUpsAfterFailure+1)}
	watch, err := list.Build(resolver.Target{}, recorded, resolver.BuildOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer watch.Close()
	watch.ResolveNow(resolver.ResolveNowOptions{})
	first := "[a:1 127.0.0.2:2 [::1]:2]"
	for _, want := range []string{first, first, "[a:1 127.0.0.3:2]"} {
		if got := <-recorded.states; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
