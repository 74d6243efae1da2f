package quorum

// When a shard ends (docs/client-contract.md).

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
)

// live answers the member's heartbeats for a time.
func (l *leading) live(span time.Duration) (others []string) {
	for end := time.Now().Add(span); ; time.Sleep(min(time.Second, time.Until(end))) {
		for synctest.Wait(); len(l.requests) > 0; {
			if request := <-l.requests; request.GetHeartbeat() != nil {
				l.say(fmt.Sprintf(`alive {number: %d}`, request.GetHeartbeat().Number))
			} else {
				others = append(others, fmt.Sprintf("%T", request.Kind))
			}
		}
		if !time.Now().Before(end) {
			return others
		}
	}
}

func (c call) putAside(ctx context.Context) <-chan error {
	done := make(chan error, 1)
	go func() {
		_, err := c.Put(ctx, "k", []byte("v"))
		done <- err
	}()
	synctest.Wait()
	return done
}

// Otherwise the function would find no decision in the table, and make a second one.
func TestAPutWithoutAnOutcomeEndsTheShard(t *testing.T) {
	for _, revoked := range []bool{false, true} {
		ownerTest(t, func(t *testing.T, l *leading, c call) {
			commit := make(chan error)
			defer close(commit)
			l.verdict = func() error { return <-commit }
			hurried, cancel := context.WithTimeout(c.ctx, time.Second)
			defer cancel()
			done := c.putAside(hurried)
			if revoked {
				l.say(`revoke {partitions ` + holding + `}`)
			}
			expectError(t, <-done, ErrUnknown, context.DeadlineExceeded)
			_, err := c.Put(t.Context(), "k", nil)
			expectError(t, err, ErrRefused, ErrLost)
			c.finish(err)
			l.hears(release)
			l.batches.expect(t, "5/10/0 v")
		})
	}
}

func TestAPutThatWasNeverSentLeavesTheShardAlive(t *testing.T) {
	ownerTest(t, func(t *testing.T, l *leading, c call) {
		commit := make(chan error)
		l.verdict = func() error { return <-commit }
		first := c.putAside(c.ctx)
		expectError(t, <-c.putAside(soon(t)), ErrRefused)
		close(commit)
		if err := <-first; err != nil || !c.Held() {
			t.Errorf("got %v", err)
		}
	})
}

func TestARevokeLetsAPutInFlightFinish(t *testing.T) {
	ownerTest(t, func(t *testing.T, l *leading, c call) {
		commit := make(chan error)
		l.verdict = func() error { return <-commit }
		done := c.putAside(c.ctx)
		l.say(`revoke {partitions ` + holding + `}`)
		close(commit)
		expectError(t, <-done, nil)
		expectError(t, <-c.putAside(context.WithoutCancel(c.ctx)), nil)
	})
}

func TestAPutWaitsForALeaderAsLongAsItsShardLives(t *testing.T) {
	ownerTest(t, func(t *testing.T, l *leading, c call) {
		l.verdict = func() error { return refusal(codes.Unavailable, "LEADER_NOT_AVAILABLE") }
		done := c.putAside(c.ctx)
		if l.live(5 * time.Minute); len(done) > 0 {
			t.Fatalf("got %v", <-done)
		}
		l.say(`lost {partitions ` + holding + `}`)
		expectError(t, <-done, ErrLost)
	})
}

func TestAPutDoesNotWaitForItsEcho(t *testing.T) {
	for epoch, early := range map[int64]bool{1: true, 2: false} {
		var changes seen
		options := &LeadOptions{Table: func(uint32) TableOptions {
			return TableOptions{OnChange: func(_ string, value []byte) { changes.add(string(value)) }}
		}}
		leadTest(t, options, func(t *testing.T, l *leading) {
			l.say(`alive {number: 1}`)
			l.say(grantOf(10, 0))
			c, node := <-l.calls, <-l.manys
			tail := added(node)[1]
			l.epoch = 1
			node.send(entries(tail, progressAt(0, epoch)))
			// In another epoch, a recovery may have replaced the records that the table has read.
			if done := c.putAside(c.ctx); (len(done) > 0) != early {
				t.Fatalf("a table in epoch %d: Put has returned: %v", epoch, !early)
			}
			if early {
				must(c.Put(c.ctx, "k", []byte("w")))
				node.send(entries(tail, recordAt(0, "k", "v"), recordAt(1, "k", "w"), recordAt(2, "k", "x")))
				changes.expect(t, "v", "w", "x")
			}
		})
	}
}

func restarting(reports *seen) *LeadOptions {
	return &LeadOptions{NoTable: true, RestartOnError: true,
		OnError: func(partition uint32, err error) { reports.add(partition, errors.Is(err, io.EOF)) }}
}

func TestWithRestartAnErrorEndsOnlyItsShard(t *testing.T) {
	var reports seen
	leadTest(t, restarting(&reports), func(t *testing.T, l *leading) {
		l.say(`alive {number: 1}`)
		l.say(`grant {partitions {partition: 2 token: 3}}`)
		healthy := <-l.calls
		l.say(grantOf(10, 0))
		for turn, pause := range []time.Duration{100, 200, 400, 800, 1600, 3200, 6400, 10_000, 100} {
			if turn == 8 {
				l.live(2 * restartBackoffReset)
			}
			(<-l.calls).finish(io.EOF)
			reports.expect(t, "1 true")
			l.say(grantOf(11+turn, 0))
			sent := l.live(pause*time.Millisecond - 1)
			if fmt.Sprint(sent) != "[*quorumv1.LeadRequest_Release_]" {
				t.Errorf("got %v", sent)
			}
			l.expectCalls(0)
			l.live(1)
			l.expectCalls(1)
		}
		if !healthy.Held() {
			t.Error("the other shard has ended")
		}
	})
}

func TestWithRestartAFullTableIsReadAgainAfterAPause(t *testing.T) {
	var reports seen
	options := restarting(&reports)
	options.NoTable = false
	options.Table = func(uint32) TableOptions { return TableOptions{BytesMax: 1} }
	leadTest(t, options, func(t *testing.T, l *leading) {
		l.say(`standby {add: 1}`)
		node := <-l.manys
		node.send(entries(added(node)[1], recordAt(0, "k", "v")))
		reports.expect(t, "1 false")
		l.hears()
		began := time.Now()
		if node = <-l.manys; time.Since(began) != restartBackoffFirst {
			t.Errorf("the table is read again after %v", time.Since(began))
		}
		node.send(entries(added(node)[1], denied))
		l.hears(`leave {}`)
		l.end(nil)
		expectError(t, <-l.result, ErrAccessDenied)
	})
}

func TestAHangIsReportedAndMayLeaveTheGroup(t *testing.T) {
	for _, leave := range []bool{false, true} {
		var reports seen
		options := &LeadOptions{NoTable: true, LeaveOnHang: leave,
			OnError: func(partition uint32, err error) { reports.add(partition, err == ErrHung) }}
		leadTest(t, options, func(t *testing.T, l *leading) {
			l.say(`alive {number: 1}`)
			l.say(grantOf(10, 0))
			c, instance := <-l.calls, l.join.Instance
			l.say(`lost {partitions ` + holding + `}`)
			l.say(grantOf(11, 0))
			l.live(29 * time.Second)
			reports.expect(t)
			sent := fmt.Sprint(l.live(2 * time.Second))
			reports.expect(t, "1 true")
			if !leave {
				if sent != "[]" {
					t.Errorf("got %s", sent)
				}
				return
			}
			if sent != "[*quorumv1.LeadRequest_Leave_ *quorumv1.LeadRequest_Release_]" {
				t.Errorf("got %s", sent)
			}
			l.say(grantOf(12, 0))
			l.end(nil)
			if time.Sleep(time.Hour); len(l.leads)+len(l.result)+len(l.calls) > 0 {
				t.Fatal("the member has not waited for the function")
			}
			c.finish(nil)
			if l.nextStream(); l.join.Instance != instance || l.join.GetTopicId() != 7 {
				t.Errorf("got %v", l.join)
			}
			l.expectCalls(0)
		})
	}
}

func TestAFunctionThatEndsItsGoroutineHasFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &leading{stage: newStage(t), result: make(chan error)}
		go func() {
			l.result <- l.client.Lead(t.Context(), "t", func(context.Context, *Shard) error {
				runtime.Goexit()
				return nil
			})
		}()
		l.nextStream()
		l.say(`joined {` + joined + `}`)
		l.say(`alive {number: 1}`)
		l.say(grantOf(10, 0))
		l.hears(`heartbeat {number: 1}`, `leave {}`, release)
		l.end(nil)
		expectError(t, <-l.result, errGoexit)
	})
}

func TestAPanicInOnChangeEndsTheProcess(t *testing.T) {
	if os.Getenv("QUORUM_TEST_PANICS") == "" {
		child := exec.CommandContext(patience(t), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), "QUORUM_TEST_PANICS=1")
		if output, err := child.CombinedOutput(); !strings.Contains(string(output), "panic: a bug") {
			t.Errorf("got %v and %s", err, output)
		}
		return
	}
	options := &LeadOptions{Table: func(uint32) TableOptions {
		return TableOptions{OnChange: func(string, []byte) { panic("a bug") }}
	}}
	leadTest(t, options, func(t *testing.T, l *leading) {
		l.say(`standby {add: 1}`)
		node := <-l.manys
		node.send(entries(added(node)[1], recordAt(0, "k", "v")))
		// The end of the test would close the streams, and so let a held panic through.
		os.Exit(1)
	})
}
