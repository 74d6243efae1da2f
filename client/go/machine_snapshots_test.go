package quorum_test

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"sync"
	"testing"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
	"github.com/quorum-log/quorum/client/go/quorumtest"
)

type counter struct {
	N        int
	restored bool
}

func (c *counter) Apply([]byte, time.Time) any {
	c.N++
	return c.N
}

func (c *counter) Snapshot() func(io.Writer) error {
	captured := *c
	return func(to io.Writer) error { return json.NewEncoder(to).Encode(captured) }
}

func (c *counter) Restore(from io.Reader) error {
	c.restored = true
	return json.NewDecoder(from).Decode(c)
}

var snapshotPolicy = &quorum.TopicOptions{Config: map[string]string{"cleanup.policy": "snapshot"}}

// Concurrent proposals share batches, so most offsets are no place for a snapshot.
func TestMachinesUploadWhileProposalsShareBatches(t *testing.T) {
	ctx, client := t.Context(), quorumtest.Start(t).Connect(t)
	check(client.CreateTopic(ctx, "t", snapshotPolicy))
	options := &quorum.MachineOptions{SnapshotBytes: 1}
	machines := []*quorum.Machine{must(client.Machine(ctx, "t", 0, &counter{}, options)),
		must(client.Machine(ctx, "t", 0, &counter{}, options))}
	var results sync.Map
	for round, restores := 1, 0; restores < 5; round++ {
		var proposals sync.WaitGroup
		for i := range 20 {
			proposals.Go(func() {
				if result, err := machines[i%2].Propose(ctx, nil); !errors.Is(err, quorum.ErrResultLost) {
					if _, twice := results.Swap(must(result, err), true); twice {
						t.Errorf("two proposals have got %v", result)
					}
				}
			})
		}
		proposals.Wait()
		var fresh counter
		must(client.Machine(ctx, "t", 0, &fresh, nil)).Close()
		if fresh.N != 20*round || round > 1000 {
			t.Fatalf("round %d: the count is %d after %d restores", round, fresh.N, restores)
		}
		if fresh.restored {
			restores++
		}
	}
}

func TestMachineRefusesBadInput(t *testing.T) {
	ctx, client := t.Context(), quorumtest.Start(t).Connect(t)
	check(client.CreateTopic(ctx, "t", snapshotPolicy))
	check(client.CreateTopic(ctx, "plain", nil))
	_, err := client.Machine(ctx, "plain", 0, &counter{}, nil)
	expect(t, err, quorum.ErrWrongPolicy)
	_, err = client.Machine(ctx, "missing", 0, &counter{}, nil)
	expect(t, err, quorum.ErrNotFound)
	_, err = client.Machine(ctx, "t", 0, &counter{}, &quorum.MachineOptions{TempDir: "missing"})
	expect(t, err, fs.ErrNotExist)
	machine := must(client.Machine(ctx, "t", 0, &counter{}, nil))
	_, err = machine.Propose(ctx, make([]byte, 2<<20))
	expect(t, err, quorum.ErrRefused)
	if result := must(machine.Propose(ctx, nil)); result != 1 {
		t.Errorf("got %v", result)
	}
	machine.Close()
	_, err = machine.Propose(ctx, nil)
	expect(t, err, quorum.ErrRefused, quorum.ErrClosed)
}
