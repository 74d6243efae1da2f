package quorum

// Consume with scripted nodes. consume_node_test.go has the cases with a real one.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
)

// groupAdmin knows the topic "in", and a group of two partitions.
type groupAdmin struct {
	pb.AdminServiceClient
	inputCount  *atomic.Uint32
	inputConfig map[string]string
}

func (a groupAdmin) DescribeTopic(
	_ context.Context, request *pb.DescribeTopicRequest, _ ...grpc.CallOption,
) (*pb.DescribeTopicResponse, error) {
	topic := &pb.TopicDescription{PartitionCount: a.inputCount.Load(), Config: a.inputConfig}
	if request.Name != "in" {
		topic.PartitionCount, topic.Config = 2, map[string]string{"cleanup.policy": "compact"}
	}
	return &pb.DescribeTopicResponse{Topic: topic}, nil
}

// consuming is a member of the group "group". The logs of the stage end at offset 20.
type consuming struct {
	*leading
	inputCount atomic.Uint32
	handled    chan handlerCall
	failures   chan error
	// The stream of the input, and the tail of its partition 1.
	input *manyPuppet
	tail  *pb.TailManyRequest_Add
}

type handlerCall struct {
	call
	Batch
}

// consumeTest calls the preparations before Consume.
func consumeTest(
	t *testing.T, options ConsumeOptions, count uint32, test func(*consuming),
	preparations ...func(*consuming),
) {
	synctest.Test(t, func(t *testing.T) {
		c := &consuming{leading: &leading{stage: newStage(t), result: make(chan error, 1)},
			handled: make(chan handlerCall, 99), failures: make(chan error, 99)}
		c.inputCount.Store(count)
		// The tables then take the member's own commits.
		c.epoch, c.client.admin = 1, groupAdmin{c.client.admin, &c.inputCount, nil}
		for _, prepare := range preparations {
			prepare(c)
		}
		options.OnError = func(_ uint32, err error) { c.failures <- err }
		var ctx context.Context
		ctx, c.cancel = context.WithCancel(t.Context())
		handle := func(ctx context.Context, batch Batch) error {
			h := handlerCall{call{ctx: ctx, result: make(chan error)}, batch}
			c.handled <- h
			select {
			case err := <-h.result:
				return err
			case <-t.Context().Done():
				return nil
			}
		}
		go func() { c.result <- c.client.Consume(ctx, "in", "group", &options, handle) }()
		c.nextStream()
		expectEqual(t, c.join.Topic+" "+c.join.Name, "group in")
		c.say(`joined {` + joined + `}`)
		c.say(`alive {number: 1}`)
		test(c)
	})
}

// grant gives the member partition 1, with a stored value unless that is empty.
func (c *consuming) grant(stored string) {
	c.say(grantOf(10, 1))
	table, key := <-c.manys, "in"
	if stored == "" {
		key = "another input"
	}
	// The stage's commits have their sequence as offset, so the table has them already.
	table.send(entries(added(table)[1], recordAt(0, key, stored), progressAt(1000, 1)))
}

func (c *consuming) awaitTail() *pb.TailRequest {
	c.input = <-c.manys
	c.tail = added(c.input)[1]
	return c.tail.Tail
}

// awaitNextTail is for a tail that replaces another, which may or may not have closed its stream.
func (c *consuming) awaitNextTail() *pb.TailRequest {
	if synctest.Wait(); len(c.manys) > 0 {
		return c.awaitTail()
	}
	c.tail = added(c.input)[1]
	return c.tail.Tail
}

func (c *consuming) bring(steps ...any) { c.input.send(entries(c.tail, steps...)) }

// recordsAt is one message with consecutive records of this size.
func recordsAt(offset int64, count, bytes int) *pb.TailResponse {
	message := recordAt(offset, "", "")
	records := message.GetRecords()
	records.NextOffset, records.Batches[0].Records = new(offset+int64(count)), nil
	for range count {
		records.Batches[0].Records = append(records.Batches[0].Records,
			&pb.Record{Value: make([]byte, bytes)})
	}
	return message
}

// sizes lets all batches succeed, and returns the number of records in each.
func (c *consuming) sizes() string {
	var sizes []int
	for synctest.Wait(); len(c.handled) > 0; {
		h := <-c.handled
		sizes = append(sizes, len(h.Entries))
		h.finish(nil)
	}
	return fmt.Sprint(sizes)
}

// stored returns the values that the member has appended since the last call.
func (c *consuming) stored() string {
	var values []string
	for _, batch := range c.batches.take() {
		values = append(values, strings.Fields(batch)[1])
	}
	return strings.Join(values, " ")
}

func positionAt(offset int) string {
	return fmt.Sprintf(`{"topicId":"7","offset":"%d","lastEpoch":"1"}`, offset)
}

func TestAConsumerStoresItsFirstPositionAndEachSuccess(t *testing.T) {
	consumeTest(t, ConsumeOptions{BatchRecords: 5}, 2, func(c *consuming) {
		c.grant("")
		expectEqual(c.t, c.awaitTail().GetEarliest(), true)
		current := progressAt(2, 1)
		current.GetProgress().CaughtUp = true
		c.bring(progressAt(0, 1), current)
		expectEqual(c.t, c.stored(), positionAt(2))
		c.bring(progressAt(3, 1))
		expectEqual(c.t, c.stored(), "")
		c.bring(recordsAt(3, 14, 1))
		expectEqual(c.t, c.stored(), "")
		expectEqual(c.t, c.sizes(), "[1 2 4 5 2]")
		expectEqual(c.t, c.stored(), strings.Join([]string{
			positionAt(4), positionAt(6), positionAt(10), positionAt(15), positionAt(17)}, " "))
		c.bring(recordsAt(17, 3, 600<<10))
		expectEqual(c.t, c.sizes(), "[2 1]")
	})
}

func TestOnlyALossEndsTheContextOfAHandler(t *testing.T) {
	next := positionAt(4)
	for name, want := range map[string]string{"revoke": next, "stop": next, "lost": ""} {
		consumeTest(t, ConsumeOptions{}, 2, func(c *consuming) {
			c.grant(positionAt(3))
			c.awaitTail()
			c.bring(recordsAt(3, 9, 1))
			h := <-c.handled
			expectEqual(c.t, h.Batch.Token, Token{1, 10})
			if name == "stop" {
				c.cancel()
				synctest.Wait()
			} else {
				c.say(name + ` {partitions ` + holding + `}`)
			}
			expectEqual(c.t, errors.Is(context.Cause(h.ctx), ErrLost), name == "lost")
			expectEqual(c.t, h.ctx.Err() != nil, name == "lost")
			h.finish(nil)
			expectEqual(c.t, c.stored(), want)
			expectEqual(c.t, len(c.handled)+len(c.failures), 0)
		})
	}
}

func TestTheErrorOfAHandlerNeverEndsTheCall(t *testing.T) {
	consumeTest(t, ConsumeOptions{}, 2, func(c *consuming) {
		c.grant(positionAt(3))
		c.awaitTail()
		c.bring(recordsAt(3, 9, 1))
		(<-c.handled).finish(nil)
		(<-c.handled).finish(&Error{Reason: "ACCESS_DENIED"})
		expectEqual(c.t, (<-c.failures).Error(), "quorum: consume in:1 in group group: "+
			"the handler failed on offsets 4 to 5: quorum: ACCESS_DENIED")
		expectEqual(c.t, c.stored(), positionAt(4))
		expectEqual(c.t, fmt.Sprint(c.live(0)), "[*quorumv1.LeadRequest_Release_]")
		expectEqual(c.t, len(c.failures)+len(c.result), 0)
	})
}

const repair = "; run: quorumctl seek --group=group --repair -- in:1"

func TestAPositionThatIsGoneIsNeverOverwritten(t *testing.T) {
	for _, bad := range []struct {
		stored string
		step   any
		want   error
	}{
		{positionAt(3), trimmedAt(8), ErrRecordsGone},
		{positionAt(3), snapshotUpTo(9), ErrRecordsGone},
		{`{"offset": 6}`, snapshotUpTo(9), ErrRecordsGone},
		{positionAt(3), lost, ErrRecordsLost},
		{`{"topicId":"6","offset":"3"}`, replaced, ErrTopicReplaced},
		{positionAt(22), nil, ErrRecordsGone},
		{"17", nil, nil},
	} {
		consumeTest(t, ConsumeOptions{}, 2, func(c *consuming) {
			if c.grant(bad.stored); bad.step != nil {
				c.awaitTail()
				c.bring(bad.step, recordAt(9, "k", "v"))
			}
			err := <-c.failures
			if bad.want != nil {
				expectError(c.t, err, bad.want)
			}
			expectSuffix(c.t, err, repair)
			expectEqual(c.t, strings.Contains(err.Error(), "is gone"), bad.want != nil)
			expectEqual(c.t, strings.Contains(err.Error(), `"17" is no position`), bad.want == nil)
			expectEqual(c.t, c.sizes()+c.stored(), "[]")
			expectEqual(c.t, len(c.result)+len(c.manys), 0)
		})
	}
}

func expectSuffix(t *testing.T, err error, want string) {
	t.Helper()
	if !strings.HasSuffix(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %s at its end", err, want)
	}
}

func TestASkipIsSuggestedOnlyIfTheRecordMayBeBad(t *testing.T) {
	const stored = `{"offset": 3, "topicId": 7}`
	const skip = "EOF; to skip the record, run: quorumctl seek --group=group --skip=3 --topic-id=7 " +
		"-- in:1"
	for _, failure := range []struct {
		err     error
		stopped bool
		want    string
	}{{io.EOF, false, skip}, {io.EOF, true, "EOF"}, {context.Canceled, false, "context canceled"}} {
		consumeTest(t, ConsumeOptions{}, 2, func(c *consuming) {
			c.grant(stored)
			c.awaitTail()
			if c.bring(recordsAt(3, 9, 1)); failure.stopped {
				c.cancel()
			}
			(<-c.handled).finish(failure.err)
			expectSuffix(c.t, <-c.failures, "offset 3: "+failure.want)
		})
	}
}

func ofKeys(c *consuming) {
	c.client.admin = groupAdmin{c.client.admin, &c.inputCount,
		map[string]string{"cleanup.policy": "compact", "history.ms": "1"}}
}

func TestANewGroupNeverSkipsTheRecordsOfASnapshot(t *testing.T) {
	for _, topic := range []func(*consuming){ofKeys, func(*consuming) {}} {
		consumeTest(t, ConsumeOptions{}, 2, func(c *consuming) {
			c.grant("")
			c.awaitTail()
			c.bring(progressAt(0, 0), snapshotUpTo(9), inSnapshot(4, "state", "x"))
			err := <-c.failures
			expectError(c.t, err, ErrRecordsGone)
			expectSuffix(c.t, err, "a snapshot has replaced the records below offset 9"+repair)
			expectEqual(c.t, c.sizes()+c.stored(), "[]")
		}, topic)
	}
}

func TestANewGroupPassesAnEmptySnapshot(t *testing.T) {
	consumeTest(t, ConsumeOptions{}, 2, func(c *consuming) {
		c.grant("")
		c.awaitTail()
		c.bring(progressAt(0, 0), snapshotUpTo(9),
			parse[pb.TailResponse](`snapshot_end {next_offset: 9}`), recordAt(9, "k", "v"))
		expectEqual(c.t, c.sizes(), "[1]")
		expectEqual(c.t, c.stored(), positionAt(9)+" "+positionAt(10))
	}, ofKeys)
}

func TestAGroupOnKeysThatStartsAtATimeStartsBehindTheSnapshot(t *testing.T) {
	consumeTest(t, ConsumeOptions{Start: FromTime(time.UnixMilli(5))}, 2, func(c *consuming) {
		c.grant("")
		c.awaitTail()
		// The log is compacted again while the tail is reopened.
		for _, end := range []int64{5, 9} {
			c.bring(progressAt(0, 0), snapshotUpTo(end), inSnapshot(4, "state", "x"))
			request := c.awaitNextTail()
			expectEqual(c.t, Position{request.GetTopicId(), request.GetOffset(), 0}, Position{7, end, 0})
		}
		c.expectWarnings(c.t, "behind the snapshot", 2, "in:1")
		c.bring(recordAt(9, "k", "v"))
		expectEqual(c.t, c.sizes(), "[1]")
		expectEqual(c.t, c.stored(), positionAt(9)+" "+positionAt(10))

		c.bring(snapshotUpTo(15))
		expectSuffix(c.t, <-c.failures, repair)
	}, ofKeys)
}

func TestAConsumerWaitsForALateRenewalOrTheEndOfItsShard(t *testing.T) {
	for _, renewed := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			life, end := context.WithCancel(t.Context())
			defer end()
			shard := &Shard{writer: &Writer{buffer: &buffer{life: t.Context()}}, life: life,
				lease: &atomic.Pointer[time.Time]{}}
			shard.lease.Store(new(time.Now()))
			time.AfterFunc(time.Second, func() {
				if renewed {
					shard.lease.Store(new(time.Now().Add(time.Minute)))
				} else {
					end()
				}
			})
			p := &consumption{consumer: &consumer{running: t.Context()}, shard: shard,
				reading: life, acting: t.Context()}
			expectEqual(t, p.mayGoOn(), renewed)
		})
	}
}

func TestAStuckHandlerTakesItsPartitionOffTheStream(t *testing.T) {
	consumeTest(t, ConsumeOptions{}, 2, func(c *consuming) {
		c.grant(positionAt(0))
		c.awaitTail()
		c.bring(recordsAt(0, 1500, 1))
		expectEqual(c.t, c.input.closed(), false)
		c.bring(recordsAt(1500, 1500, 1), recordsAt(3000, 1500, 1))
		expectEqual(c.t, c.input.closed(), true)
		expectEqual(c.t, c.sizes(), "[1 2 4 8 16 32 64 128 256 512 1000 977]")
		request := c.awaitTail()
		expectEqual(c.t, Position{*request.TopicId, request.GetOffset(), *request.LastEpoch},
			Position{7, 3000, 1})
		c.bring(recordsAt(3000, 7, 1))
		expectEqual(c.t, c.sizes(), "[7]")
	})
}

// restoredAt is a record of a snapshot with its position.
func restoredAt(offset int64, key string) *pb.TailResponse {
	message := recordAt(offset, key, "")
	message.ResumeToken = []byte(key)
	return message
}

func TestAConsumerOfRestoredRecords(t *testing.T) {
	opening := progressAt(0, 0)
	for _, start := range []Start{{}, FromTime(time.UnixMilli(5))} {
		consumeTest(t, ConsumeOptions{Start: start}, 2, func(c *consuming) {
			c.grant("")
			expectEqual(c.t, c.awaitTail().RestoredOffsets, true)
			c.bring(opening, snapshotUpTo(9), restoredAt(4, "a"))
			expectEqual(c.t, c.sizes(), "[1]")
			expectEqual(c.t, c.stored(), positionAt(4)+" "+positionAt(5))
		})
	}
}

func TestATailHasPositionsAmongRestoredRecords(t *testing.T) {
	for start, want := range map[Start]Position{
		{}: {7, 5, 1}, From(Position{7, 0, 0}): {7, 5, 1},
		FromOffset(0): {7, 0, 0}, FromTime(time.UnixMilli(5)): {7, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := &scriptedLog{tail: func(r *pb.TailRequest, stream pb.LogService_TailServer) error {
				record := inSnapshot(4, "a", "")
				if r.RestoredOffsets {
					record = restoredAt(4, "a")
				}
				return errors.Join(stream.Send(progressAt(0, 0)), stream.Send(snapshotUpTo(9)),
					stream.Send(record))
			}}
			options := &TailOptions{Start: start, OnReset: func(Reset) error { return nil }}
			for entry, err := range scripted(t, log).Tail(t.Context(), "t", 0, options) {
				expectEqual(t, must(entry, err).Next, want)
				break
			}
		})
	}
}

func TestASurplusPartitionWaitsAndSkipsNoRecord(t *testing.T) {
	consumeTest(t, ConsumeOptions{Start: FromLatest()}, 1, func(c *consuming) {
		c.grant("")
		c.live(10 * time.Second)
		expectEqual(c.t, len(c.manys), 0)
		c.inputCount.Store(2)
		c.live(topicCheckInterval + time.Second)
		expectEqual(c.t, c.awaitTail().GetEarliest(), true)
	})
}

func TestAnErrorOfAWholeTopicEndsTheCall(t *testing.T) {
	for want, fail := range map[string]func(*consuming){
		"quorumctl topic alter --partitions=3 --force -- group": func(c *consuming) {
			c.inputCount.Store(3)
			c.live(topicCheckInterval)
			// One node may lag.
			expectEqual(c.t, c.input.closed(), false)
			c.live(topicCheckInterval)
		},
		"ACCESS_DENIED": func(c *consuming) { c.bring(denied) },
		"UNKNOWN_TOPIC": func(c *consuming) {
			c.bring(refusal(codes.NotFound, "UNKNOWN_TOPIC_OR_PARTITION", "topic", "in"))
		},
	} {
		consumeTest(t, ConsumeOptions{}, 2, func(c *consuming) {
			c.grant(positionAt(3))
			c.awaitTail()
			c.bring(progressAt(3, 1))
			fail(c)
			c.end(nil)
			if err := <-c.result; !strings.Contains(fmt.Sprint(err), want) {
				c.t.Errorf("got %v, want %s", err, want)
			}
		})
	}
}

func TestUntilEndWaitsForPartitionsThatMayStillCome(t *testing.T) {
	k := &consumer{options: ConsumeOptions{Member: "me"}}
	k.finished.Store(uint32(1), Token{1, 10})
	const own, other = `member: "me" partitions ` + holding, `member: "b" partitions {partition: 0}`
	for text, want := range map[string]bool{
		`members {` + own + `} members {` + other + `}`:                    true,
		`members {` + own + `} members {` + other + ` disconnected: true}`: false,
		`members {` + own + `} members {` + other + ` leaving: true}`:      false,
		`members {` + own + ` standby: 0} members {` + other + `}`:         false,
		`members {` + own + ` partitions {partition: 0}}`:                  false,
		`members {member: "me" partitions {partition: 1 token: 11}}`:       false,
		`members {` + other + `}`:                                          false,
	} {
		if k.isAtEnd(ownersOf(parse[pb.Owners](text))) != want {
			t.Errorf("%s: want %v", text, want)
		}
	}
	k.keepsStandbys.Store(true)
	expectEqual(t, k.isAtEnd(ownersOf(parse[pb.Owners](`members {`+own+` standby: 0}`))), true)
}

func TestThePositionsOfAGroup(t *testing.T) {
	for text, want := range map[string]Position{
		`{"topicId":"18446744073709551615","offset":"797","lastEpoch":"3"}`:   {1<<64 - 1, 797, 3},
		` {"topic_id": 4817263950000002, "offset": 0, "last_epoch": 3}`:       {4817263950000002, 0, 3},
		`{"offset":"5","lastEpoch":null,"earliest":true,"partition":["any"]}`: {0, 5, 0},
	} {
		expectEqual(t, must(parsePosition([]byte(text))), want)
		expectEqual(t, must(parsePosition(formatPosition(want))), want)
	}
	for _, text := range []string{``, `7`, `null`, `{}`, `{"offset":null}`, `{"Offset":1}`,
		`{"offset":-1}`, `{"offset":1.5}`, `{"offset":"4611686018427387904"}`, `{"offset":1} x`,
		`{"offset":1,"topicId":"x"}`, `{"offset":1,"lastEpoch":-1}`} {
		if position, err := parsePosition([]byte(text)); err == nil {
			t.Errorf("%s: got %v", text, position)
		}
	}
}
