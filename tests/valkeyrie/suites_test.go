package adapter

import (
	"context"
	"errors"
	"os"
	"strconv"
	"sync"
	"testing"

	"github.com/kvtools/valkeyrie/store"
	"github.com/kvtools/valkeyrie/testsuite"
)

func connect(t *testing.T) store.Store {
	nodes := os.Getenv("VALKEYRIE_NODES")
	if nodes == "" {
		t.Fatal("these tests need a cluster; run ./dev test valkeyrie")
	}
	kv, err := New(t.Context(), nodes, "valkeyrie")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = kv.Close() })
	return kv
}

// patientStore lets a Delete finish. The watch suite ends at the Delete's event, which can precede
// its response, and would fail on its own cancellation.
type patientStore struct {
	store.Store
	t *testing.T
}

func (s patientStore) Delete(ctx context.Context, key string) error {
	done := make(chan struct{})
	defer close(done)
	// Cleanups run in reverse order, so this one precedes the cancellation.
	s.t.Cleanup(func() { <-done })
	err := s.Store.Delete(ctx, key)
	if err != nil {
		s.t.Error(err) // The suite's own check may run after the test has ended.
	}
	return err
}

func TestCommon(t *testing.T)   { testsuite.RunTestCommon(t, connect(t)) }
func TestAtomic(t *testing.T)   { testsuite.RunTestAtomic(t, connect(t)) }
func TestWatch(t *testing.T)    { testsuite.RunTestWatch(t, patientStore{connect(t), t}) }
func TestLock(t *testing.T)     { testsuite.RunTestLock(t, connect(t)) }
func TestListLock(t *testing.T) { testsuite.RunTestListLock(t, connect(t)) }
func TestLockTTL(t *testing.T)  { testsuite.RunTestLockTTL(t, connect(t), connect(t)) }
func TestTTL(t *testing.T)      { testsuite.RunTestTTL(t, connect(t), connect(t)) }
func TestCleanup(t *testing.T)  { testsuite.RunCleanup(t, connect(t)) }

// The atomic suite has one caller, so the adapter's own read finds each wrong index. Only a race
// makes the server refuse an if_version.
func TestRacingUpdatesAreAllCounted(t *testing.T) {
	const callers, updates = 4, 10
	kv, ctx := connect(t), t.Context()
	if err := kv.Put(ctx, "counter", []byte("0"), nil); err != nil {
		t.Fatal(err)
	}
	var group sync.WaitGroup
	for range callers {
		group.Go(func() {
			for done := 0; done < updates; {
				pair, err := kv.Get(ctx, "counter", nil)
				if err == nil {
					count, _ := strconv.Atoi(string(pair.Value))
					_, _, err = kv.AtomicPut(ctx, "counter", []byte(strconv.Itoa(count+1)), pair, nil)
				}
				if err == nil {
					done++
				} else if !errors.Is(err, store.ErrKeyModified) {
					t.Error(err)
					return
				}
			}
		})
	}
	group.Wait()
	pair, err := kv.Get(ctx, "counter", nil)
	if err != nil || string(pair.Value) != strconv.Itoa(callers*updates) {
		t.Errorf("got %+v, %v", pair, err)
	}
}
