package quorum

// Consume with scripted nodes. consume_node_test.go has the cases with a real one.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// consuming is a member of the group "g", whose first stream is open.
type consuming struct {
	*stage
	*consumePuppet
	cancel   context.CancelFunc
	result   <-chan error
	handled  chan handlerCall
	failures chan error
}

type handlerCall struct {
	call
	Batch
}

const (
	opening = `cluster_id: "scripted" topic: "in" group: "g" member: "m" window: 2147483647 `
	grant10 = ` {partition: 1 token: 10} `
)

func consumeTest(t *testing.T, options ConsumeOptions, test func(*consuming)) {
	synctest.Test(t, func(t *testing.T) {
		c := &consuming{
			stage: newStage(t), handled: make(chan handlerCall, 99), failures: make(chan error, 99)}
		options.Member, options.OnError = "m", func(_ uint32, err error) { c.failures <- err }
		var ctx context.Context
		ctx, c.cancel = context.WithCancel(t.Context())
		handle := func(ctx context.Context, batch Batch) (err error) {
			h := handlerCall{call{ctx: ctx, result: make(chan error)}, batch}
			c.handled <- h
			select {
			case err = <-h.result:
			case <-t.Context().Done():
			}
			if err == errGoexit {
				runtime.Goexit()
			}
			return err
		}
		c.result = inBackground(func() error {
			return c.client.Consume(ctx, "in", "g", &options, handle)
		})
		c.consumePuppet = <-c.consumes
		test(c)
	})
}

// leasedTest begins when the handler has the first of the batches "a", "b" and "c".
func leasedTest(t *testing.T, test func(*consuming, handlerCall)) {
	consumeTest(t, ConsumeOptions{}, func(c *consuming) {
		c.hears(opening + `number: 1`)
		c.say(`resume_token: "r" ` + leaseFor(1) + batchesOf(1, 10, "a", "b", "c"))
		c.hears(`leased: true`)
		test(c, <-c.handled)
	})
}

func leaseFor(number uint64) string {
	return fmt.Sprintf(`lease {number: %d valid_for {seconds: 9}} `, number)
}

// batchesOf has one record in each batch, whose value is the ack.
func batchesOf(partition, token int, acks ...string) (text string) {
	for _, ack := range acks {
		text += fmt.Sprintf(`batches {partition: %d token: %d leader_epoch: 2 ack: %q
			record_batches {records {value: %[3]q}}} `, partition, token, ack)
	}
	return text
}

// answers returns the answers in the requests since its last call. It gives each number a lease if
// the member is alive, and otherwise only shows that the node is.
func (c *consuming) answers(alive bool) (text string) {
	for synctest.Wait(); len(c.requests) > 0; {
		r := <-c.requests
		if r.Number > 0 && alive {
			c.say(leaseFor(r.Number))
		} else if r.Number > 0 {
			c.say("")
		}
		for _, ack := range r.Acks {
			text += " ack " + ack
		}
		for _, ack := range r.Returned {
			text += " return " + ack
		}
	}
	return strings.TrimSpace(text)
}

func (c *consuming) pass(seconds int, alive bool) (text string) {
	for range seconds {
		time.Sleep(time.Second)
		text += c.answers(alive)
	}
	return text
}

func (c *consuming) expectIdle() {
	c.t.Helper()
	synctest.Wait()
	expectEqual(c.t, len(c.handled)+len(c.failures)+len(c.result), 0)
}

func TestTheOptionsAndRecordsOfAConsumer(t *testing.T) {
	options := ConsumeOptions{
		BatchRecords: 5, Start: FromTime(time.UnixMilli(7)), UntilEnd: true, StoreInterval: time.Second}
	consumeTest(t, options, func(c *consuming) {
		c.hears(opening +
			`max_records: 5 timestamp_ms: 7 until_end: true store_interval {seconds: 1} number: 1`)
		c.say(`batches {partition: 1 token: 10 leader_epoch: 2 topic_id: 7 ack: "a"
			record_batches {base_offset: 3 leader_epoch: 1 base_timestamp_ms: 8 records {} records {}}
			record_batches {base_offset: 6 leader_epoch: 4 records {offset_delta: 2 key: "k"}}}`)
		// A batch waits for a lease.
		c.expectIdle()
		c.say(leaseFor(1))
		h := <-c.handled
		expectEqual(c.t, fmt.Sprint(h.Partition, h.Token, h.Entries[1].Time.UnixMilli()), "1 {2 10} 8")
		var got string
		for _, entry := range h.Entries {
			got += fmt.Sprintf("%d%s%v ", entry.Offset, entry.Key, entry.Next)
		}
		expectEqual(c.t, got, "3{7 4 1} 4{7 5 1} 8k{7 9 4} ")
	})
}

func TestOnlyALossEndsTheContextOfAHandler(t *testing.T) {
	const handOver = "ack a return b"
	for name, want := range map[string]string{"revoked": handOver, "stop": handOver, "lost": ""} {
		leasedTest(t, func(c *consuming, h handlerCall) {
			if name == "stop" {
				c.cancel()
				c.hears(`leave: true leased: true`)
			} else {
				c.say(name + grant10)
			}
			expectEqual(c.t, c.answers(true), "")
			expectEqual(c.t, errors.Is(context.Cause(h.ctx), ErrLost), name == "lost")
			expectEqual(c.t, h.ctx.Err() != nil, name == "lost")
			h.finish(nil)
			expectEqual(c.t, c.answers(true), want)
			c.expectIdle()
		})
	}
}

func TestAPartitionHasOneHandlerAlsoAcrossGrants(t *testing.T) {
	for _, lost := range []string{"lost" + grant10, ""} {
		leasedTest(t, func(c *consuming, h handlerCall) {
			c.say(lost + batchesOf(1, 11, "d") + batchesOf(0, 3, "other"))
			expectError(c.t, context.Cause(h.ctx), ErrLost)
			(<-c.handled).finish(nil)
			c.say("lost" + grant10)
			c.expectIdle()
			h.finish(io.EOF)
			(<-c.handled).finish(nil)
			c.hears(`acks: "other" leased: true`, `acks: "d" leased: true`)
		})
	}
}

func TestTheEndOfALeaseCancelsHandlersAndReturnsTheirBatches(t *testing.T) {
	leasedTest(t, func(c *consuming, h handlerCall) {
		c.say(batchesOf(0, 3, "idle"))
		(<-c.handled).finish(nil)
		expectEqual(c.t, c.pass(8, false), "ack idle")
		expectEqual(c.t, h.ctx.Err(), nil)
		c.pass(1, false)
		expectError(c.t, context.Cause(h.ctx), ErrLost)
		// This lease has ended too.
		c.say(`lease {number: 2 valid_for {seconds: 8}}` + batchesOf(0, 3, "next"))
		c.expectIdle()
		expectEqual(c.t, c.pass(1, true), "")
		next := <-c.handled
		expectEqual(c.t, next.ctx.Err(), nil)
		next.finish(nil)
		h.finish(nil)
		c.say(batchesOf(1, 10, "dropped"))
		expectEqual(c.t, c.answers(true), "ack next return a")
		c.expectIdle()
	})
}

func TestALateLeaseDoesNotHideAGap(t *testing.T) {
	leasedTest(t, func(c *consuming, h handlerCall) {
		c.pass(8, false)
		// OnError waits for room, which pauses the member as a freeze of the process does.
		c.say(strings.Repeat(problemOf(codes.Internal, "pause"), cap(c.failures)+1))
		c.say(leaseFor(9))
		time.Sleep(1500 * time.Millisecond)
		<-c.failures
		synctest.Wait()
		expectError(c.t, context.Cause(h.ctx), ErrLost)
	})
}

func TestANewStreamRepeatsAllAnswers(t *testing.T) {
	for _, end := range []error{stopping, nil, errLate} {
		leasedTest(t, func(c *consuming, h handlerCall) {
			h.finish(nil)
			<-c.handled
			old, began := c.consumePuppet, time.Now()
			if end != errLate {
				c.end(end)
			}
			c.consumePuppet = <-c.consumes
			number, want := 2, time.Duration(0)
			if end == errLate {
				number, want = 4, consumeSilenceMax
			}
			expectEqual(c.t, time.Since(began).Truncate(100*time.Millisecond), want)
			expectEqual(c.t, c.node != old.node, true)
			// A silent stream stays open until the next lease, because a close starts the grace.
			expectEqual(c.t, old.closed(), end != errLate)
			c.hears(opening + fmt.Sprintf(
				`resume_token: "r" acks: "a" running: ["b", "c"] number: %d`, number))
			c.say(leaseFor(uint64(number)))
			expectEqual(c.t, old.closed(), true)
			expectEqual(c.t, h.ctx.Err(), nil)
		})
	}
	leasedTest(t, func(c *consuming, h handlerCall) {
		h.finish(errors.New("bad \xff"))
		c.cancel()
		c.say(batchesOf(1, 10, "dropped") + batchesOf(0, 3, "late", "later"))
		c.end(stopping)
		c.consumePuppet = <-c.consumes
		c.hears(opening + `resume_token: "r" leave: true number: 2 returned: "late"
			failed {ack: "a" message: "bad \uFFFD"}`)
		c.end(nil)
		expectEqual(c.t, <-c.result, nil)
	})
}

func TestAConsumerLeavesTwoNodesThatIgnoreProbesAndKeepsTheirStreams(t *testing.T) {
	clusterTest(t, func(t *testing.T, c *fakeCluster) {
		client := c.connect("node1:1,node2:1,node3:1")
		inBackground(func() error {
			return client.Consume(t.Context(), "in", "g", nil,
				func(context.Context, Batch) error { return nil })
		})
		lease := func(p *consumePuppet) {
			for synctest.Wait(); len(p.requests) > 0; {
				if number := (<-p.requests).Number; number > 0 {
					p.say(`resume_token: "r" ` + leaseFor(number))
					return
				}
			}
		}
		stream := <-c.consumes
		lease(stream)
		// Two moves, none for the third silence, and one again after a prompt stream.
		for i, moves := range []bool{true, true, false, true} {
			if i == 3 {
				time.Sleep(consumeHeartbeatMax)
				lease(stream)
			}
			old, began := stream, time.Now()
			node := c.node(int32(must(strconv.Atoi(old.node))))
			node.delay.Store(int64(time.Hour))
			stream = <-c.consumes
			expectEqual(t, time.Since(began) < consumeSilenceMax, moves)
			expectEqual(t, time.Since(began) >= transferTimeout, !moves)
			expectEqual(t, stream.node != old.node, true)
			expectEqual(t, old.closed(), false)
			lease(stream)
			expectEqual(t, old.closed(), true)
			node.delay.Store(0)
		}
	})
}

func TestAConsumerOnASlowLinkWaitsLongerForEachStream(t *testing.T) {
	consumeTest(t, ConsumeOptions{}, func(c *consuming) {
		for _, want := range []time.Duration{1, 2, 4} {
			c.say(`timeout {seconds: 3}`)
			began := time.Now()
			c.consumePuppet = <-c.consumes
			expectEqual(c.t, time.Since(began).Truncate(time.Second), want*time.Second)
		}
	})
}

func problemOf(code codes.Code, message string) string {
	return fmt.Sprintf(`problems {partition: 1 status {code: %d message: %q}}`, code, message)
}

func TestAProblemHasTheErrorOfItsHandler(t *testing.T) {
	for _, own := range []error{&Error{Reason: "ACCESS_DENIED"}, errGoexit, context.Canceled} {
		leasedTest(t, func(c *consuming, h handlerCall) {
			h.finish(own)
			c.hears(fmt.Sprintf(`failed {ack: "a" message: %q blameless: %t} leased: true`,
				own, own == context.Canceled))
			c.say("lost" + grant10)
			c.say(problemOf(codes.Aborted, "it failed"))
			err := <-c.failures
			expectError(c.t, err, own)
			expectEqual(c.t, err.Error(), "quorum: consume in:1 in group g: it failed")
			c.expectIdle()
		})
	}
}

func TestUntilEndReturnsTheFirstProblem(t *testing.T) {
	consumeTest(t, ConsumeOptions{UntilEnd: true}, func(c *consuming) {
		c.say(problemOf(codes.OutOfRange, "first") + problemOf(codes.Aborted, "second"))
		expectEqual(c.t, strings.Contains(strings.Join(c.logs.take(), ""), "second"), true)
		c.expectIdle()
		c.end(nil)
		expectError(c.t, <-c.result, ErrRecordsGone)
	})
}

func TestAConsumerWarnsOfASlowAndOfAHangingHandler(t *testing.T) {
	leasedTest(t, func(c *consuming, _ handlerCall) {
		c.pass(9, true)
		c.expectWarnings(c.t, "still running", 0)
		c.pass(30, true)
		c.expectWarnings(c.t, "still running", 1, "in:1")
		c.say(`warnings: "it is blocked" revoked` + grant10)
		c.expectWarnings(c.t, "it is blocked", 1)
		c.pass(9, true)
		c.expectIdle()
		c.pass(1, true)
		expectError(c.t, <-c.failures, ErrHung)
	})
}

func TestAStopDuringAnOutageEndsWithTheLease(t *testing.T) {
	leasedTest(t, func(c *consuming, h handlerCall) {
		began := time.Now()
		c.cancel()
		<-h.ctx.Done()
		expectEqual(c.t, time.Since(began), 9*time.Second)
		c.expectWarnings(c.t, "still retrying", 1, "consume in in group g")
		c.expectIdle()
		h.finish(nil)
		expectEqual(c.t, <-c.result, nil)
	})
}

func TestAConsumerWithoutALeaseSaysThatItIsBlocked(t *testing.T) {
	leasedTest(t, func(c *consuming, _ handlerCall) {
		c.pass(30, true)
		c.end(stopping)
		time.Sleep(9 * time.Second)
		c.expectWarnings(c.t, "is blocked", 0)
		time.Sleep(6 * time.Second)
		c.expectWarnings(c.t, "is blocked", 1, "consume in in group g")
		time.Sleep(13 * time.Second)
		c.expectWarnings(c.t, "is blocked", 1)
	})
}

func TestWhatEndsAConsumer(t *testing.T) {
	for want, end := range map[string]func(*consuming){
		"ACCESS_DENIED":           func(c *consuming) { c.end(denied) },
		"closed":                  func(c *consuming) { c.client.Close() },
		"upgrade the nodes first": func(c *consuming) { c.end(status.Error(codes.Unimplemented, "")) },
	} {
		leasedTest(t, func(c *consuming, h handlerCall) {
			end(c)
			<-h.ctx.Done()
			c.expectIdle()
			h.finish(nil)
			expectEqual(c.t, strings.Contains(fmt.Sprint(<-c.result), want), true)
		})
	}
	consumeTest(t, ConsumeOptions{}, func(c *consuming) {
		began := time.Now()
		expectError(c.t, <-c.result, context.DeadlineExceeded)
		expectEqual(c.t, time.Since(began).Truncate(2*time.Second), defaultTimeout)
	})
}
