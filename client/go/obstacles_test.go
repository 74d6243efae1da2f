package quorum

// The warnings of a blocked member.

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
)

// Write takes one line of a log.
func (s *seen) Write(line []byte) (int, error) {
	s.add(string(line))
	return len(line), nil
}

func (n stageNode) DescribeOwners(
	context.Context, *pb.DescribeOwnersRequest,
) (*pb.DescribeOwnersResponse, error) {
	return &pb.DescribeOwnersResponse{Owners: n.owners.Load()}, nil
}

// expectWarnings checks the warnings with the word since its last call. Each must have all texts.
func (s *stage) expectWarnings(t *testing.T, word string, count int, texts ...string) {
	t.Helper()
	lines := s.logs.take()
	for _, line := range lines {
		if !strings.Contains(line, word) {
			continue
		}
		count--
		for _, text := range append(texts, "level="+slog.LevelWarn.String()) {
			if !strings.Contains(line, text) {
				t.Errorf("%s lacks %s", line, text)
			}
		}
	}
	if count != 0 {
		t.Errorf("%d warnings are missing in %q", count, lines)
	}
}

// expectBlocked checks the first warning, their rate, and their end after the repair.
func (l *leading) expectBlocked(repair func(), texts ...string) {
	l.t.Helper()
	l.live(4 * time.Second)
	l.expectWarnings(l.t, "blocked", 0)
	l.live(10 * time.Second)
	l.expectWarnings(l.t, "blocked", 1, texts...)
	l.live(30 * time.Second)
	l.expectWarnings(l.t, "blocked", 3, texts...)
	repair()
	l.live(5 * time.Second)
	l.logs.take()
	l.live(time.Minute)
	l.expectWarnings(l.t, "blocked", 0)
}

func TestAMemberWithoutACoordinatorWarns(t *testing.T) {
	ownerTest(t, func(t *testing.T, l *leading, _ call) {
		l.live(time.Minute)
		l.expectWarnings(t, "blocked", 0)
		time.Sleep(15 * time.Second)
		l.expectWarnings(t, "blocked", 1, "coordinator")
		time.Sleep(30 * time.Second)
		l.expectWarnings(t, "blocked", 3, "coordinator")
	})
}

func TestAMemberWithAFullDiskWarns(t *testing.T) {
	ownerTest(t, func(t *testing.T, l *leading, c call) {
		room := make(chan struct{})
		l.verdict = func() error {
			select {
			case <-room:
				return nil
			default:
				return refusal(codes.ResourceExhausted, "STORAGE_FULL")
			}
		}
		c.putAside(c.ctx)
		l.expectBlocked(func() { close(room) }, "t:1", "STORAGE_FULL")
	})
}

func TestAMemberWarnsWhileItsCoordinatorNamesAnUnownedPartition(t *testing.T) {
	leadTest(t, nil, func(t *testing.T, l *leading) {
		// A member does not ask for this.
		l.owners.Store(&pb.Owners{Unowned: []uint32{0}})
		l.live(time.Minute)
		l.expectWarnings(t, "blocked", 0)
		for partition := range 2 {
			l.say(fmt.Sprintf(`alive {unowned {partition: %d duration {seconds: %d} reason: "no room"}}`,
				partition, 600*(2-partition)))
			time.Sleep(obstacleCheckInterval)
			synctest.Wait()
			l.expectWarnings(t, "blocked", 1, fmt.Sprint("t:", partition),
				fmt.Sprintf("for=%dm", 10*(2-partition)), "stays unowned: no room")
			l.live(3 * time.Second)
			l.logs.take()
			l.live(time.Minute)
			l.expectWarnings(t, "blocked", 0)
		}
	})
}
