package quorum

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// comparing is an owner whose table has k=old, and stands at offset 11.
type comparing struct {
	*leading
	owner call
	node  *manyPuppet
	// Sends messages to the table.
	bring func(steps ...any)
}

func compareTest(t *testing.T, options ProducerOptions, test func(*comparing)) {
	leadTest(t, &LeadOptions{Producer: options}, func(t *testing.T, l *leading) {
		l.say(`alive {number: 1}`)
		l.say(grantOf(10, 4))
		node := <-l.manys
		tail := added(node)[1]
		c := &comparing{leading: l, node: node,
			bring: func(steps ...any) { node.send(entries(tail, steps...)) }}
		c.bring(recordAt(3, "k", "old"), progressAt(11, 1))
		c.owner = <-l.calls
		test(c)
	})
}

// set begins to change k from "old" to "new", and answers the attempts.
func (c *comparing) set(answers ...any) <-chan error {
	done := inBackground(func() error {
		return errorIn(c.owner.CompareAndSet(c.owner.ctx, "k", []byte("old"), []byte("new")))
	})
	for _, answer := range answers {
		(<-c.keyCalls).answer(answer)
	}
	synctest.Wait()
	return done
}

func (c *comparing) row(key string) string {
	value, _ := c.owner.Table().Get(key)
	return string(value)
}

func setAt(offset string) string {
	return `txn {entries {key: "k" leader_epoch: 1 offset: ` + offset + `}}`
}

func falseAt(logEnd string, metadata ...string) error {
	return refusal(codes.Aborted, "CONDITION_FAILED", append(metadata, "log_end", logEnd)...)
}

func TestACompareAndSetIsATxnWithTheGrantAsItsLastCondition(t *testing.T) {
	compareTest(t, ProducerOptions{}, func(c *comparing) {
		var committed Committed
		done := inBackground(func() (err error) {
			committed, err = c.owner.CompareAndDelete(c.owner.ctx, "k", []byte{}, rowRecord("a", nil))
			return err
		})
		call := <-c.keyCalls
		want := parse[pb.CommitRequest](`txn {cluster_id: "scripted" topic: "t" topic_id: 7 partition: 1
			binary: true timeout {seconds: 2} conditions {binary_key: "k" if_binary_value: ""}
			conditions {if_owner {producer_id: 5 producer_epoch: 10}}
			puts {binary_key: "a" binary_value: ""} deletes {binary_key: "k"}}
			producer {producer_id: 1 producer_epoch: 0 base_sequence: 0}
			committed_offset: 10 committed_epoch: 1`)
		if !proto.Equal(call.request, want) {
			c.t.Errorf("got %v", call.request)
		}
		// The writes follow the table's position, so it needs no message.
		call.answer(`txn {entries {key: "a" leader_epoch: 1 offset: 11}
			entries {key: "k" deleted: true leader_epoch: 1 offset: 12}}`)
		expectError(c.t, <-done, nil)
		expectEqual(c.t, committed, Committed{"t", 1, 11, Position{7, 13, 1}})
		expectEqual(c.t, rowsOf(c.owner.table), "a= ")
	})
}

func TestACompareAndSetRefusesWhatATxnCannotStore(t *testing.T) {
	compareTest(t, ProducerOptions{}, func(c *comparing) {
		key := []byte("a")
		for _, also := range []Record{
			value("no key"), {Key: key, Headers: []Header{{Name: "h"}}}, {Key: key, Time: time.Now()},
		} {
			_, err := c.owner.CompareAndSet(c.owner.ctx, "k", nil, nil, also)
			expectError(c.t, err, ErrRefused, reasonError("INVALID_REQUEST"))
		}
		expectEqual(c.t, len(c.keyCalls), 0)
	})
}

func TestATxnReturnsWhenTheTableShowsItsWritesOrItsConflict(t *testing.T) {
	compareTest(t, ProducerOptions{StopAtFailure: true}, func(c *comparing) {
		done := c.set(setAt("12"))
		c.bring(recordAt(11, "other", ""))
		expectEqual(c.t, len(done), 0)
		c.bring(recordAt(12, "k", "new"))
		expectError(c.t, <-done, nil)

		done = c.set(falseAt("14", "condition", "0", "false_conditions", "0"))
		expectEqual(c.t, len(done), 0)
		c.bring(recordAt(13, "k", "theirs"))
		expectError(c.t, <-done, ErrRefused, ErrConflict)
		expectEqual(c.t, c.row("k"), "theirs")

		// The log ends with a record of the system, so the table asks for it.
		done = c.set(falseAt("15", "condition", "0"))
		time.Sleep(probeDelay)
		tail := added(c.node)[1]
		expectEqual(c.t, tail.Tail.GetMinOffset(), 15)
		c.node.send(entries(tail, progressAt(15, 2)))
		expectError(c.t, <-done, ErrConflict)
		expectEqual(c.t, c.owner.Held(), true)
	})
}

func TestWhichFailuresOfATxnEndTheShard(t *testing.T) {
	unserved := status.Error(codes.Unimplemented, "")
	for name, test := range map[string]struct {
		answers             []any
		want                error
		stopAtFailure, ends bool
	}{
		"fenced": {[]any{falseAt("12", "condition", "1")}, ErrFenced, false, true},
		"fenced beside a conflict": {
			[]any{falseAt("12", "condition", "0", "false_conditions", "0,1")}, ErrFenced, false, true},
		"fenced in doubt": {
			[]any{connectionLost, falseAt("12", "condition", "1")}, ErrRefused, false, true},
		"unknown":             {[]any{neverKnown}, ErrUnknown, false, true},
		"unknown, no Commit":  {[]any{unserved, connectionLost}, ErrUnknown, false, true},
		"refused":             {[]any{oversized}, ErrRefused, false, false},
		"refused, and stop":   {[]any{oversized}, ErrRefused, true, true},
		"replaced topic":      {[]any{topicRestored}, ErrTopicReplaced, false, true},
		"failover":            {[]any{connectionLost, throttled, setAt("11")}, nil, true, false},
		"a new key of tokens": {[]any{unknownKey, setAt("11")}, nil, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			compareTest(t, ProducerOptions{StopAtFailure: test.stopAtFailure}, func(c *comparing) {
				err := <-c.set(test.answers...)
				expectError(c.t, err, test.want)
				expectEqual(c.t, errors.Is(err, ErrConflict), false)
				expectEqual(c.t, c.owner.Held(), !test.ends)
				if test.ends {
					expectError(c.t, errorIn(c.owner.Txn(c.t.Context(), Txn{Deletes: []string{"k"}})), ErrRefused)
					expectError(c.t, errorIn(c.owner.Put(c.t.Context(), "k", nil)), ErrRefused)
					expectEqual(c.t, len(c.keyCalls)+len(c.batches.take()), 0)
				}
			})
		})
	}
}

func TestATxnFollowsEarlierSends(t *testing.T) {
	for _, verdict := range []error{nil, oversized} {
		compareTest(t, ProducerOptions{}, func(c *comparing) {
			verdicts := make(chan error)
			c.verdict = func() error { return <-verdicts }
			c.owner.Send(c.owner.ctx, rowRecord("a", nil))
			done := c.set()
			expectEqual(c.t, len(c.keyCalls), 0)
			if verdicts <- verdict; verdict == nil {
				(<-c.keyCalls).answer(setAt("11"))
				expectError(c.t, <-done, nil)
				return
			}
			expectError(c.t, <-done, ErrRefused, ErrEnded)
			expectEqual(c.t, len(c.keyCalls), 0)
			expectError(c.t, c.owner.Flush(c.t.Context()), reasonError("RECORD_TOO_LARGE"))
		})
	}
}

func TestOnlyALossOrItsCallerInterruptsATxn(t *testing.T) {
	compareTest(t, ProducerOptions{}, func(c *comparing) {
		done := c.set()
		c.say(`revoke {partitions ` + holding + `}`)
		(<-c.keyCalls).answer(setAt("11"))
		expectError(c.t, <-done, nil)
		expectError(c.t, <-c.set(), ErrRefused, ErrRevoked)
	})
	compareTest(t, ProducerOptions{}, func(c *comparing) {
		done := c.set()
		c.say(`lost {partitions ` + holding + `}`)
		expectError(c.t, <-done, ErrUnknown, ErrLost)
	})
	compareTest(t, ProducerOptions{}, func(c *comparing) {
		ctx, cancel := context.WithCancel(c.owner.ctx)
		done := inBackground(func() error { return errorIn(c.owner.CompareAndDelete(ctx, "k", nil)) })
		<-c.keyCalls
		cancel()
		expectError(c.t, <-done, ErrUnknown, context.Canceled)
		expectEqual(c.t, c.owner.Held(), false)
	})
}

func TestTheEndOfAShardEndsTheWaitForAConflict(t *testing.T) {
	for name, want := range map[string]error{"lost": ErrLost, "revoke": context.Canceled} {
		compareTest(t, ProducerOptions{}, func(c *comparing) {
			done := c.set(falseAt("12", "condition", "0"))
			c.say(name + ` {partitions ` + holding + `}`)
			err := <-done
			expectError(c.t, err, ErrRefused, want)
			expectEqual(c.t, errors.Is(err, ErrConflict), false)
		})
	}
}

func TestATxnWaitsForALeaderAsLongAsTheShardLives(t *testing.T) {
	compareTest(t, ProducerOptions{}, func(c *comparing) {
		done := c.set()
		for began := time.Now(); time.Since(began) < 2*defaultTimeout; {
			(<-c.keyCalls).answer(refusal(codes.Unavailable, "LEADER_NOT_AVAILABLE"))
			c.live(time.Second)
		}
		(<-c.keyCalls).answer(setAt("11"))
		expectError(c.t, <-done, nil)
		logs := strings.Join(c.logs.take(), "")
		expectEqual(c.t, strings.Contains(logs, "LEADER_NOT_AVAILABLE"), true)
	})
}

func TestTheTxnsOfAShardDelayNoOtherWrites(t *testing.T) {
	compareTest(t, ProducerOptions{}, func(c *comparing) {
		for range shardSlotsMax + 1 {
			c.set()
		}
		time.Sleep(2 * gatherWaitMax)
		expectEqual(c.t, len(c.keyCalls), shardSlotsMax)
		go c.client.KV("t").Delete(c.t.Context(), "k", nil)
		time.Sleep(2 * gatherWaitMax)
		expectEqual(c.t, len(c.keyCalls), shardSlotsMax+1)
	})
}
