package quorum

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// leading is a member on a stage, with a timeout of 30 s. Its first heartbeat is not answered yet.
type leading struct {
	*stage
	*leadPuppet
	join   *pb.LeadRequest_Join
	cancel context.CancelFunc
	result chan error
	// Each call of the function.
	calls chan call
}

// call returns when it gets its result.
type call struct {
	ctx context.Context
	*Shard
	result chan error
}

func (c call) finish(err error) {
	c.result <- err
	synctest.Wait()
}

const (
	joined  = `timeout {seconds: 30} heartbeat_interval {seconds: 3} topic_id: 7`
	holding = `{partition: 1 token: 10 leader_epoch: 1}`
	release = `release {partitions ` + holding + `}`
)

func grantOf(token, dataEnd int) string {
	return fmt.Sprintf(`grant {partitions {partition: 1 producer_id: 5 producer_epoch: %d token: %d
		leader_epoch: 1 data_end: %d}}`, token, token, dataEnd)
}

func leadTest(t *testing.T, options *LeadOptions, test func(*testing.T, *leading)) {
	synctest.Test(t, func(t *testing.T) {
		l := &leading{stage: newStage(t), result: make(chan error, 1), calls: make(chan call, 10_000)}
		var ctx context.Context
		ctx, l.cancel = context.WithCancel(t.Context())
		go func() {
			l.result <- l.client.LeadWith(ctx, "t", options, func(ctx context.Context, s *Shard) error {
				c := call{ctx, s, make(chan error)}
				l.calls <- c
				select {
				case err := <-c.result:
					return err
				case <-t.Context().Done():
					return nil
				}
			})
		}()
		l.nextStream()
		l.say(`joined {` + joined + `}`)
		l.hears(`heartbeat {number: 1}`)
		test(t, l)
	})
}

// ownerTest begins when the member works on partition 1.
func ownerTest(t *testing.T, test func(*testing.T, *leading, call)) {
	leadTest(t, &LeadOptions{NoTable: true}, func(t *testing.T, l *leading) {
		l.say(`alive {number: 1}`)
		l.say(grantOf(10, 0))
		test(t, l, <-l.calls)
	})
}

func (l *leading) nextStream() {
	l.leadPuppet = <-l.leads
	l.join = (<-l.requests).GetJoin()
}

func (l *leading) expectCalls(count int) {
	l.t.Helper()
	if synctest.Wait(); len(l.calls) != count {
		l.t.Fatalf("got %d new calls, want %d", len(l.calls), count)
	}
}

func TestAShardsTableGoesOnIfANodeEndsItsTailWithoutAnError(t *testing.T) {
	leadTest(t, nil, func(t *testing.T, l *leading) {
		l.say(grantOf(10, 5))
		l.say(`alive {number: 1}`)
		node := <-l.manys
		node.say(fmt.Sprintf(`entries {id: %d end {}}`, added(node)[1].Id))
		node = <-l.manys
		node.send(entries(added(node)[1], recordAt(4, "k", "v")))
		expectEqual(t, (<-l.calls).Table().Len(), 1)
	})
}

func TestAShardRefusesATxnWithoutAWriteBeforeAnyCall(t *testing.T) {
	ownerTest(t, func(t *testing.T, l *leading, c call) {
		expectError(t, errorIn(c.Txn(soon(t), Txn{})), ErrRefused, reasonError("INVALID_REQUEST"))
		expectEqual(t, len(l.keyCalls), 0)
	})
}

func TestWorkBeginsWithALeaseAndAllEarlierRecords(t *testing.T) {
	leadTest(t, nil, func(t *testing.T, l *leading) {
		l.say(grantOf(10, 5))
		node := <-l.manys
		tail := added(node)[1]
		node.send(entries(tail, recordAt(3, "k", "old")))
		l.say(`alive {number: 1}`)
		l.expectCalls(0)
		node.send(entries(tail, recordAt(4, "k", "new")))
		if value, _ := (<-l.calls).Table().Get("k"); string(value) != "new" {
			t.Errorf("got %q", value)
		}
	})
	leadTest(t, nil, func(t *testing.T, l *leading) {
		l.say(grantOf(10, 0))
		l.expectCalls(0)
		l.say(`alive {number: 1}`)
		l.expectCalls(1)
	})
}

func TestPutHasTheGrantedProducerAndWaitsForTheTable(t *testing.T) {
	leadTest(t, nil, func(t *testing.T, l *leading) {
		l.say(`alive {number: 1}`)
		l.say(grantOf(10, 0))
		c, node, done := <-l.calls, <-l.manys, make(chan Committed, 1)
		go func() { done <- must(c.Put(c.ctx, "k", []byte("v"))) }()
		if synctest.Wait(); len(done) > 0 {
			t.Error("the table lacks the record")
		}
		l.batches.expect(t, "5/10/0 v")
		node.send(entries(added(node)[1], recordAt(0, "k", "v")))
		if len(done) == 0 {
			t.Error("Put has not returned")
		}
	})
}

// Otherwise the function would find no decision in the table, and make a second one.
func TestNoAppendFollowsOneThatTheTableLacks(t *testing.T) {
	leadTest(t, nil, func(t *testing.T, l *leading) {
		l.say(`alive {number: 1}`)
		l.say(grantOf(10, 0))
		c, node, done := <-l.calls, <-l.manys, make(chan Committed, 1)
		go func() { done <- must(c.Put(c.ctx, "k", []byte("v"))) }()
		synctest.Wait()
		if l.say(`revoke {partitions ` + holding + `}`); len(done) > 0 {
			t.Error("a revoke has ended the wait for the table")
		}
		node.send(entries(added(node)[1], recordAt(0, "k", "v")))
		<-done
		hurried, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		must(c.Put(hurried, "k", nil))
		_, err := c.Put(t.Context(), "k", nil)
		expectError(t, err, ErrRefused, ErrLost)
	})
}

func TestAStandbyReadsOnceAndSaysReadyAfterEachJoin(t *testing.T) {
	leadTest(t, nil, func(t *testing.T, l *leading) {
		l.say(`standby {add: 1}`)
		node := <-l.manys
		tail, caughtUp := added(node)[1], progressAt(5, 1)
		caughtUp.GetProgress().CaughtUp = true
		node.send(entries(tail, recordAt(4, "k", "v")))
		stale := progressAt(5, 1)
		stale.GetProgress().CaughtUp, stale.GetProgress().Stalled = true, &errdetails.ErrorInfo{}
		node.send(entries(tail, stale))
		l.hears()
		node.send(entries(tail, caughtUp))
		l.hears(`ready {partitions: 1}`)
		l.end(stopping)
		l.nextStream()
		l.say(`joined {` + joined + `}`)
		l.say(`standby {add: 1}`)
		l.hears(`heartbeat {number: 2}`, `ready {partitions: 1}`)
		l.say(`alive {number: 2}`)
		l.say(grantOf(10, 5))
		l.expectCalls(1)
		node.hears()
	})
}

func TestATableThatIsNotNeededIsDropped(t *testing.T) {
	leadTest(t, nil, func(t *testing.T, l *leading) {
		l.say(`standby {add: 1}`)
		node := <-l.manys
		l.say(`standby {remove: 1}`)
		for beat := 1; !node.closed(); beat++ {
			if beat > 12 {
				t.Fatal("the partition is still read")
			}
			node.say(`progress {}`)
			l.say(fmt.Sprintf(`alive {number: %d}`, beat))
			time.Sleep(3 * time.Second)
		}
	})
}

func TestRecordsThatARecoveryHasLostNeverReachTheWork(t *testing.T) {
	leadTest(t, nil, func(t *testing.T, l *leading) {
		l.say(`alive {number: 1}`)
		l.say(`standby {add: 1}`)
		node := <-l.manys
		node.send(entries(added(node)[1], recordAt(50, "ghost", "v")))
		l.say(`grant {partitions {partition: 1 token: 10 leader_epoch: 2 data_end: 5}}`)
		l.expectCalls(0)
		tail := added(node)[1]
		if tail.Tail.GetMinOffset() != 11 {
			t.Errorf("got %v", tail)
		}
		node.send(entries(tail, lost))
		l.hears(`release {partitions {partition: 1 token: 10 leader_epoch: 2}}`)
		l.say(`grant {partitions {partition: 1 token: 11 leader_epoch: 2}}`)
		if rows := (<-l.calls).Table().Len(); rows != 0 {
			t.Errorf("got %d rows", rows)
		}
	})
}

func TestAReleaseWaitsForTheWorkAndItsAppends(t *testing.T) {
	ownerTest(t, func(t *testing.T, l *leading, c call) {
		l.say(`revoke {partitions {partition: 1 token: 9}}`)
		l.say(`lost {partitions {partition: 1 token: 9}}`)
		if !c.Held() {
			t.Error("a message about another grant has ended the shard")
		}
		l.say(`revoke {partitions ` + holding + `}`)
		expectError(t, context.Cause(c.ctx), ErrRevoked)
		l.hears()
		commit := make(chan error)
		l.verdict = func() error { return <-commit }
		last := c.Send(context.WithoutCancel(c.ctx), value("last"))
		c.finish(io.ErrUnexpectedEOF)
		l.hears()
		close(commit)
		l.hears(release)
		must(last.Wait(t.Context()))
	})
}

func TestAFencedWriterEndsTheShardButNotTheMember(t *testing.T) {
	ownerTest(t, func(t *testing.T, l *leading, c call) {
		l.verdict = func() error { return refusal(codes.FailedPrecondition, "PRODUCER_FENCED") }
		_, err := c.Put(c.ctx, "k", nil)
		c.finish(err)
		expectError(t, context.Cause(c.ctx), ErrFenced)
		l.hears(release)
	})
}

func TestOnePartitionNeverHasTwoCallsAtATime(t *testing.T) {
	ownerTest(t, func(t *testing.T, l *leading, c call) {
		l.say(`lost {partitions ` + holding + `}`)
		l.say(grantOf(11, 0))
		l.say(grantOf(12, 0))
		expectError(t, context.Cause(c.ctx), ErrLost)
		_, err := c.Put(t.Context(), "k", nil)
		expectError(t, err, ErrRefused, ErrLost)
		l.expectCalls(0)
		c.finish(nil)
		l.expectCalls(1)
		if token := (<-l.calls).Token(); token != (Token{1, 12}) {
			t.Errorf("got %v", token)
		}
		l.hears()
	})
}

func TestASilentCoordinatorIsAskedAgainAtAnotherNode(t *testing.T) {
	ownerTest(t, func(t *testing.T, l *leading, c call) {
		began, old, instance := time.Now(), l.leadPuppet, l.join.Instance
		l.takeTurn(t)
		l.nextStream()
		if time.Since(began) != 10*time.Second || l.node == old.node || old.closed() {
			t.Errorf("got %s after %v", l.node, time.Since(began))
		}
		if j := l.join; j.Instance != instance || j.GetTopicId() != 7 || len(j.Claims) != 1 {
			t.Errorf("got %v", j)
		}
		l.say(`joined {claims ` + holding + joined + `}`)
		if !old.closed() || !c.Held() {
			t.Error("the old stream is open, or the shard has ended")
		}
		l.end(stopping)
		l.nextStream()
		l.say(`joined {` + joined + `}`)
		expectError(t, context.Cause(c.ctx), ErrLost)
	})
}

// After an outage, an older join may arrive last. The member closes that stream, so the grace runs.
func TestAStreamThatAnOlderOneHasReplacedIsFollowedAtOnce(t *testing.T) {
	ownerTest(t, func(t *testing.T, l *leading, c call) {
		for range 7 {
			l.end(stopping)
			l.nextStream()
		}
		l.say(`joined {claims ` + holding + joined + `}`)
		began := time.Now()
		l.end(nodeError(codes.Unavailable, "MEMBER_EXPIRED"))
		if l.nextStream(); time.Since(began) > backoffFirst {
			t.Errorf("the member has joined after %v", time.Since(began))
		}
	})
}

func TestTheLeaseCountsFromTheSendingOfAHeartbeat(t *testing.T) {
	ownerTest(t, func(t *testing.T, l *leading, c call) {
		began := time.Now()
		time.Sleep(8 * time.Second)
		l.say(`alive {number: 2}`)
		l.say(`alive {number: 99}`)
		<-c.ctx.Done()
		if time.Since(began) != (3+27)*time.Second || c.Held() {
			t.Errorf("the shard has ended after %v", time.Since(began))
		}
		expectError(t, context.Cause(c.ctx), ErrLost)
		c.finish(nil)
		for len(l.leads) > 0 {
			l.nextStream()
		}
		l.say(`joined {claims ` + holding + joined + `}`)
		l.hears(`heartbeat {number: 7}`, release)
	})
}

func TestACancelledMemberWorksUntilTheRevoke(t *testing.T) {
	ownerTest(t, func(t *testing.T, l *leading, c call) {
		l.cancel()
		l.hears(`leave {}`)
		l.end(stopping)
		l.nextStream()
		l.say(`joined {claims ` + holding + joined + `}`)
		l.hears(`leave {}`, `heartbeat {number: 2}`)
		must(c.Put(c.ctx, "k", nil))
		l.say(`revoke {partitions ` + holding + `}`)
		c.finish(c.ctx.Err())
		l.hears(release)
		l.end(nil)
		must(0, <-l.result)
	})
}

func TestALeaveWithoutACoordinatorEndsWithTheLease(t *testing.T) {
	ownerTest(t, func(t *testing.T, l *leading, c call) {
		l.cancel()
		<-c.ctx.Done()
		c.finish(nil)
		must(0, <-l.result)
	})
}

func TestAnErrorOfTheWorkOrOfATableEndsLead(t *testing.T) {
	ownerTest(t, func(t *testing.T, l *leading, c call) {
		c.finish(io.ErrUnexpectedEOF)
		l.hears(`leave {}`, release)
		l.end(nil)
		expectError(t, <-l.result, io.ErrUnexpectedEOF)
	})
	small := &LeadOptions{Table: func(uint32) TableOptions { return TableOptions{BytesMax: 1} }}
	leadTest(t, small, func(t *testing.T, l *leading) {
		l.say(`standby {add: 1}`)
		node := <-l.manys
		node.send(entries(added(node)[1], recordAt(0, "k", "v")))
		l.hears(`leave {}`)
		l.end(nil)
		expectError(t, <-l.result, ErrTableFull)
	})
}

func TestWorkThatReturnsNilKeepsItsShard(t *testing.T) {
	ownerTest(t, func(t *testing.T, l *leading, c call) {
		c.finish(nil)
		l.hears()
		l.say(`revoke {partitions ` + holding + `}`)
		l.hears(release)
	})
}

func TestErrorsThatLastEndLeadAfterItsWork(t *testing.T) {
	for want, end := range map[error]func(*leading){
		ErrMemberReplaced: func(l *leading) {
			// The answer comes late, on a stream that the member has given up.
			old := l.leadPuppet
			l.nextStream()
			old.end(nodeError(codes.Aborted, "MEMBER_REPLACED"))
		},
		ErrNotFound: func(l *leading) { l.end(nodeError(codes.NotFound, "UNKNOWN_TOPIC_OR_PARTITION")) },
		ErrUnauthenticated: func(l *leading) {
			l.end(nodeError(codes.Unauthenticated, "UNAUTHENTICATED"))
			l.nextStream()
			l.end(nodeError(codes.Unauthenticated, "UNAUTHENTICATED"))
		},
		ErrClosed: func(l *leading) { l.client.Close() },
	} {
		ownerTest(t, func(t *testing.T, l *leading, c call) {
			end(l)
			time.Sleep(time.Minute)
			if len(l.result) > 0 || len(l.leads) > 0 {
				t.Error("Lead has returned before its work, or has joined again")
			}
			expectError(t, context.Cause(c.ctx), want)
			c.finish(nil)
			expectError(t, <-l.result, want)
		})
	}
}

func TestTenThousandShardsShareOneStream(t *testing.T) {
	leadTest(t, nil, func(t *testing.T, l *leading) {
		grant := &pb.LeadResponse_Grant{}
		for i := range uint32(10_000) {
			grant.Partitions = append(grant.Partitions,
				&pb.LeadResponse_Grant_Partition{Partition: &i, Token: new(int64(2))})
		}
		l.say(`alive {number: 1}`)
		l.leadPuppet.send(&pb.LeadResponse{Kind: &pb.LeadResponse_Grant_{Grant: grant}})
		l.expectCalls(10_000)
		if tails := len(added(<-l.manys)); tails != 10_000 || len(l.manys) > 0 {
			t.Errorf("got %d tails on the first stream", tails)
		}
	})
}

func TestWatchOwnersGoesOnUntilAnErrorLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, got := newStage(t), &seen{}
		s.watch = func(r *pb.WatchOwnersRequest, stream pb.LeadService_WatchOwnersServer) error {
			must(0, stream.Send(parse[pb.WatchOwnersResponse](
				`owners {topic_id: 7 members {member: "a" partitions `+holding+`}}`)))
			if r.TopicId == nil {
				return status.Error(codes.Unavailable, "")
			}
			return nodeError(codes.FailedPrecondition, "TOPIC_REPLACED")
		}
		for owners, err := range s.client.WatchOwners(t.Context(), "t", "") {
			owner, _ := owners.Of(1)
			got.add(owner.ID, owner.Shards, errors.Is(err, ErrTopicReplaced))
		}
		got.expect(t, "a map[1:{1 10}] false", "a map[1:{1 10}] false", "map[] true")
	})
}
