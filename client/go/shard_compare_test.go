package quorum

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
)

// comparing is an owner with StopAtFailure. Its table has k=old, and stands at offset 11.
type comparing struct {
	*leading
	owner call
	// The outcomes of the next attempts. Later ones commit.
	verdicts chan error
	// Sends messages to the table.
	bring func(steps ...any)
}

func compareTest(t *testing.T, test func(*comparing)) {
	options := &LeadOptions{Producer: ProducerOptions{StopAtFailure: true},
		Table: func(uint32) TableOptions {
			return TableOptions{Keep: func(key string) bool { return key != "dropped" }}
		}}
	leadTest(t, options, func(t *testing.T, l *leading) {
		l.say(`alive {number: 1}`)
		l.say(grantOf(10, 4))
		node := <-l.manys
		tail := added(node)[1]
		c := &comparing{leading: l, verdicts: make(chan error, 9),
			bring: func(steps ...any) { node.send(entries(tail, steps...)) }}
		l.verdict = func() error {
			if len(c.verdicts) == 0 {
				return nil
			}
			return <-c.verdicts
		}
		c.bring(recordAt(2, "empty", ""), recordAt(3, "k", "old"), progressAt(11, 1))
		c.owner = <-l.calls
		test(c)
	})
}

// set begins to change k from "old" to "new".
func (c *comparing) set(verdicts ...error) <-chan error {
	for _, verdict := range verdicts {
		c.verdicts <- verdict
	}
	done := make(chan error, 1)
	go func() {
		_, err := c.owner.CompareAndSet(c.owner.ctx, "k", []byte("old"), []byte("new"))
		done <- err
	}()
	synctest.Wait()
	return done
}

func TestAShardComparesWithItsTable(t *testing.T) {
	compareTest(t, func(c *comparing) {
		ctx, shard, bad := c.owner.ctx, c.owner.Shard, reasonError("INVALID_REQUEST")
		for key, old := range map[string][]byte{"k": []byte("x"), "empty": nil, "absent": {}} {
			_, err := shard.CompareAndDelete(ctx, key, old)
			expectError(c.t, err, ErrRefused, ErrConflict)
		}
		_, err := shard.CompareAndSet(ctx, "dropped", nil, nil)
		expectError(c.t, err, ErrRefused, bad)
		_, err = shard.CompareAndSet(ctx, "absent", nil, nil, value("no key"))
		expectError(c.t, err, ErrRefused, bad)
		must(shard.CompareAndSet(ctx, "absent", nil, []byte("a"), rowRecord("k", []byte("b"))))
		must(shard.CompareAndDelete(ctx, "empty", []byte{}))
		c.batches.expect(c.t, "5/10/0 ab", "5/10/2")
		c.conditions.expect(c.t, "11@1", "11@1")
	})
	ownerTest(t, func(t *testing.T, _ *leading, c call) {
		_, err := c.CompareAndSet(c.ctx, "k", nil, nil)
		expectError(t, err, ErrRefused, reasonError("INVALID_REQUEST"))
	})
}

func TestACompareAndSetWaitsUntilTheTableHasAnEpoch(t *testing.T) {
	leadTest(t, nil, func(t *testing.T, l *leading) {
		l.say(`alive {number: 1}`)
		l.say(grantOf(10, 0))
		c, node := <-l.calls, <-l.manys
		go func() { must(c.CompareAndSet(c.ctx, "k", nil, nil)) }()
		node.send(entries(added(node)[1], progressAt(11, 1)))
		l.conditions.expect(t, "11@1")
	})
}

func TestASpuriousMismatchIsNoConflict(t *testing.T) {
	compareTest(t, func(c *comparing) {
		// A busy partition, an election, a leader that has committed nothing yet, and a slow commit.
		done := c.set(endsAt("13"), newEpochAt("14"),
			refusal(codes.FailedPrecondition, "FENCED_LEADER_EPOCH"), endsAt("14"))
		c.bring(recordAt(11, "other", ""))
		c.live(time.Second)
		c.conditions.expect(c.t, "11@1")
		c.bring(recordAt(12, "other", ""))
		c.conditions.expect(c.t, "13@1")
		c.bring(progressAt(14, 2))
		c.conditions.expect(c.t, "14@2")
		expectError(c.t, <-done, nil)
		c.conditions.expect(c.t, "14@2", "14@2")
		expectEqual(c.t, c.owner.Held(), true)
	})
}

func TestAConflictDoesNotEndTheShardButAnotherRefusalDoes(t *testing.T) {
	compareTest(t, func(c *comparing) {
		done := c.set(endsAt("12"))
		c.bring(recordAt(11, "k", "theirs"))
		expectError(c.t, <-done, ErrRefused, ErrConflict)
		must(c.owner.Put(c.owner.ctx, "k", []byte("v")))
		c.batches.expect(c.t, "5/10/0 new", "5/10/0 v")
		c.bring(recordAt(12, "k", "old"))
		expectError(c.t, <-c.set(oversized), ErrRefused)
		expectEqual(c.t, c.owner.Held(), false)
	})
}

func TestAnAttemptInDoubtIsOnlyRepeatedUnchanged(t *testing.T) {
	for _, last := range []error{nil, endsAt("12"), newEpochAt("12")} {
		compareTest(t, func(c *comparing) {
			done := c.set(lostLeader, last)
			c.bring(progressAt(12, 2))
			switch err := <-done; Reason(last) {
			case "":
				expectError(c.t, err, nil)
				c.conditions.expect(c.t, "11@1", "11@1")
			case "OFFSET_MISMATCH":
				expectError(c.t, err, ErrUnknown)
				expectEqual(c.t, errors.Is(err, ErrConflict) || c.owner.Held(), false)
				c.conditions.expect(c.t, "11@1", "11@1")
			default:
				expectError(c.t, err, nil)
				c.conditions.expect(c.t, "11@1", "11@1", "12@2")
			}
			for _, batch := range c.batches.take() {
				expectEqual(c.t, batch, "5/10/0 new")
			}
		})
	}
}

func TestTheEndOfAShardEndsItsCompareAndSet(t *testing.T) {
	for name, want := range map[string]error{"lost": ErrLost, "revoke": context.Canceled} {
		for _, verdict := range []error{endsAt("12"), endsAt("11")} {
			compareTest(t, func(c *comparing) {
				done := c.set(verdict)
				c.send(parse[pb.LeadResponse](name + ` {partitions ` + holding + `}`))
				err := <-done
				expectError(c.t, err, ErrRefused, want)
				expectEqual(c.t, errors.Is(err, ErrConflict), false)
			})
		}
	}
}
