package quorum

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
)

// tailing reads the partitions 0 and 1, and notes each value of the loop.
func tailing(t *testing.T) (*stage, *seen, context.CancelFunc) {
	s, got := newStage(t), &seen{}
	tails := s.client.TailMany()
	tails.Add("t", 0, nil)
	tails.Add("t", 1, nil)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		for entry, err := range tails.All(ctx) {
			got.add(entry.Topic, entry.Partition, string(entry.Key)+Reason(err), err != nil)
			if string(entry.Key) == "last" {
				tails.Remove(entry.Topic, entry.Partition)
			}
		}
		got.add("end")
	}()
	return s, got, cancel
}

func TestTailManyGoesOnAtItsPositions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, got, cancel := tailing(t)
		first := <-s.manys
		adds := added(first)
		first.send(entries(adds[0], progressAt(0, 1), recordAt(3, "a", "")))
		// The node hangs.
		second := <-s.manys
		time.Sleep(time.Second)
		adds = added(second)
		if r := adds[0].Tail; r.GetOffset() != 4 || r.GetTopicId() != 7 || !adds[1].Tail.GetEarliest() {
			t.Errorf("got %v", adds)
		}
		second.send(entries(adds[0], recordAt(3, "a", ""), recordAt(4, "last", ""), recordAt(5, "x", "")))
		second.hears(fmt.Sprint("remove: ", adds[0].Id))
		second.send(entries(adds[1], recordAt(0, "b", "")))
		cancel()
		synctest.Wait()
		got.expect(t, "t 0 a false", "t 0 last false", "t 1 b false", "0  true", "end")
	})
}

func TestTheErrorOfOnePartitionEndsOnlyThatOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, got, _ := tailing(t)
		node := <-s.manys
		adds := added(node)
		node.send(entries(adds[0], nodeError(codes.PermissionDenied, "ACCESS_DENIED")))
		node.send(entries(adds[1], recordAt(0, "a", ""), trimmedAt(5), recordAt(5, "b", "")))
		got.expect(t, "t 0 ACCESS_DENIED true", "t 1 a false", "t 1  true", "end")
	})
}

func TestAStalledPartitionMovesAloneToAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, got, _ := tailing(t)
		first := <-s.manys
		adds := added(first)
		stalled := nodeError(codes.Unavailable, "REPLICA_BEHIND", "stalled", "behind")
		last, moved := first, adds
		for range 3 {
			s.takeTurn(t)
			last.send(entries(moved[0], stalled))
			next := <-s.manys
			if moved = added(next); next.node == last.node || len(moved) != 1 {
				t.Fatalf("got %v at %s", moved, next.node)
			}
			last = next
		}
		last.send(entries(moved[0], recordAt(0, "a", "")))
		first.send(entries(adds[1], recordAt(0, "b", "")))
		got.expect(t, "t 0 a false", "t 1 b false")
	})
}
