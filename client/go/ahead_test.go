package quorum

// Batches in flight, against a node that judges sequences as a partition does.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const roundTrip = 60 * time.Millisecond

// sequencedLog is a partition with one producer.
type sequencedLog struct {
	mutex    sync.Mutex
	epoch    int32
	next     int64
	recent   []int64
	contents []string
}

func (l *sequencedLog) take(entry *batchEntry) error {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	epoch, sequence := entry.Producer.GetProducerEpoch(), entry.Producer.GetBaseSequence()
	switch {
	case epoch < l.epoch:
		return fenced
	case epoch > l.epoch && sequence == 0:
		l.epoch, l.next, l.recent = epoch, 0, nil
	case epoch > l.epoch:
		return expects("0")
	case slices.Contains(l.recent, sequence):
		return nil
	case sequence != l.next:
		return expects(fmt.Sprint(l.next))
	}
	l.next += int64(len(entry.Records))
	l.recent = append(l.recent[max(0, len(l.recent)-4):], sequence)
	for _, record := range entry.Records {
		l.contents = append(l.contents, string(record.Value))
	}
	return nil
}

// windowScene is a writer with credit, whose further attempts wait for the test.
type windowScene struct {
	*testing.T
	log      sequencedLog
	writer   *Writer
	batches  seen
	arrivals chan heldAttempt
	// By value.
	held    map[string]heldAttempt
	pending []*Pending
}

type heldAttempt struct {
	entry  *batchEntry
	answer chan error
}

func windowTest(t *testing.T, named bool, options *ProducerOptions, test func(*windowScene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &windowScene{T: t, arrivals: make(chan heldAttempt, 999), held: map[string]heldAttempt{}}
		log := judging(&s.batches, func(ctx context.Context, entry *batchEntry) error {
			if strings.HasPrefix(valuesOf(entry), "credit") {
				time.Sleep(roundTrip)
				return s.log.take(entry)
			}
			held := heldAttempt{entry, make(chan error, 1)}
			s.arrivals <- held
			select {
			case err := <-held.answer:
				return err
			case <-ctx.Done():
				return broken
			}
		})
		s.writer = writerFor(t, scripted(t, log), named, options)
		must(s.writer.Append(t.Context(), value("credit"+strings.Repeat(" ", 100))))
		s.batches.take()
		s.log.contents = nil
		test(s)
	})
}

// send gives each letter the time to leave as a batch of its own.
func (s *windowScene) send(letters string) {
	for _, letter := range letters {
		s.pending = append(s.pending, s.writer.Send(s.Context(), value(string(letter))))
		time.Sleep(roundTrip / 4)
	}
}

// attempt returns the newest attempt with these values.
func (s *windowScene) attempt(values string) heldAttempt {
	s.Helper()
	for synctest.Wait(); len(s.arrivals) > 0; {
		held := <-s.arrivals
		s.held[valuesOf(held.entry)] = held
	}
	if s.held[values].entry == nil {
		s.Fatalf("%s was not sent; got %q", values, s.batches.take())
	}
	return s.held[values]
}

func (s *windowScene) answer(values string, err error) {
	s.Helper()
	s.attempt(values).answer <- err
	synctest.Wait()
}

// arrive lets the log judge these attempts in turn.
func (s *windowScene) arrive(batches ...string) {
	s.Helper()
	for _, values := range batches {
		s.answer(values, s.log.take(s.attempt(values).entry))
	}
}

// expect checks the log, and the outcomes: committed, refused, unknown or open.
func (s *windowScene) expect(contents, outcomes string) {
	s.Helper()
	synctest.Wait()
	got := ""
	for _, p := range s.pending {
		select {
		case <-p.Done():
			got += outcomeLetter(errorIn(p.outcome()))
		default:
			got += "."
		}
	}
	expectEqual(s.T, strings.Join(s.log.contents, "")+" "+got, contents+" "+outcomes)
}

func outcomeLetter(err error) string {
	switch {
	case err == nil:
		return "c"
	case errors.Is(err, ErrRefused):
		return "r"
	}
	return "u"
}

func TestFourBatchesFollowTheOldestAndAreDecidedInOrder(t *testing.T) {
	windowTest(t, false, nil, func(s *windowScene) {
		s.send("abcdefg")
		s.batches.expect(s.T, "1/0/1 a", "1/0/2 b", "1/0/3 c", "1/0/4 d", "1/0/5 e")
		must(0, s.log.take(s.attempt("a").entry))
		s.arrive("b")
		s.expect("ab", ".......")
		s.batches.expect(s.T)
		s.answer("a", nil)
		s.expect("ab", "cc.....")
		s.batches.expect(s.T, "1/0/6 fg")
	})
}

func TestAFollowerThatOvertakesIsSentAgainUnchanged(t *testing.T) {
	windowTest(t, false, nil, func(s *windowScene) {
		s.send("abc")
		s.batches.take()
		s.arrive("b")
		s.send("d")
		s.batches.expect(s.T)
		s.arrive("a", "c", "b")
		s.batches.expect(s.T, "1/0/2 b", "1/0/3 c")
		s.arrive("c", "d")
		s.expect("abcd", "cccc")
	})
}

func TestALateFollowerOfARefusedBatchNeverCommits(t *testing.T) {
	windowTest(t, false, nil, func(s *windowScene) {
		s.send("ab")
		late := s.attempt("b")
		s.answer("a", oversized)
		s.batches.expect(s.T, "1/0/1 a", "1/0/2 b", "1/1/0 b")
		s.arrive("b")
		expectEqual(s.T, s.log.take(late.entry), fenced)
		s.expect("b", "rc")
	})
}

func TestTheFollowersOfAnUnknownBatchHaveTheirOwnOutcomes(t *testing.T) {
	for stop, want := range map[bool][]string{false: {"abde", "ucucc"}, true: {"ab", "ucurr"}} {
		windowTest(t, false, &ProducerOptions{StopAtFailure: stop}, func(s *windowScene) {
			s.send("abcde")
			must(0, s.log.take(s.attempt("a").entry))
			s.arrive("b", "d")
			s.answer("c", lostLeader)
			s.answer("a", lostLeader)
			time.Sleep(backoffFirst)
			if s.answer("a", denied); !stop {
				expectEqual(s.T, s.attempt("de").entry.Producer.GetProducerEpoch(), 1)
				s.arrive("de")
			}
			s.expect(want[0], want[1])
		})
	}
}

func TestAFollowerInDoubtIsNeverRefused(t *testing.T) {
	windowTest(t, false, nil, func(s *windowScene) {
		s.send("ab")
		s.answer("b", lostLeader)
		s.arrive("a")
		s.answer("b", denied)
		s.expect("a", "cu")
	})
}

func TestStopAtFailureRefusesTheFollowers(t *testing.T) {
	windowTest(t, false, &ProducerOptions{StopAtFailure: true}, func(s *windowScene) {
		s.send("abcdef")
		s.arrive("a")
		// The first refusal is that of a follower, and so decides nothing.
		s.answer("b", oversized)
		s.answer("b", oversized)
		s.arrive("c", "d", "e", "f")
		s.expect("a", "crrrrr")
		expectError(s.T, errorIn(s.pending[2].outcome()), ErrEnded)
	})
}

func TestClosingWithAFullWindow(t *testing.T) {
	windowTest(t, false, nil, func(s *windowScene) {
		s.send("abcdef")
		done := inBackground(func() error { return s.writer.buffer.close(s.Context()) })
		s.arrive("a", "b", "c", "d", "e", "f")
		expectError(s.T, <-done, nil)
		s.expect("abcdef", "cccccc")
	})
	windowTest(t, false, nil, func(s *windowScene) {
		s.send("abcdef")
		must(0, s.log.take(s.attempt("a").entry))
		s.arrive("b")
		hurried, cancel := context.WithTimeout(s.Context(), time.Millisecond)
		defer cancel()
		expectError(s.T, s.writer.buffer.close(hurried), ErrUnknown, ErrClosed)
		s.expect("ab", "ucuuur")
	})
}

func TestBatchesThatMustGoAloneNeitherFollowNorAreFollowed(t *testing.T) {
	windowTest(t, true, nil, func(s *windowScene) {
		s.send("ab")
		s.batches.expect(s.T, "1/0/1 a")
	})
	windowTest(t, false, nil, func(s *windowScene) {
		s.send("a")
		go func() { _, _ = s.writer.AppendIf(s.Context(), 2, value("b")) }()
		synctest.Wait()
		s.send("c")
		s.batches.expect(s.T, "1/0/1 a")
		s.arrive("a")
		time.Sleep(roundTrip)
		s.batches.expect(s.T, "1/0/2 b")
	})
}

func TestFollowersNeedCreditAndAPause(t *testing.T) {
	windowTest(t, false, nil, func(s *windowScene) {
		s.writer.Send(s.Context(), value("a"))
		synctest.Wait()
		s.writer.Send(s.Context(), value("b"))
		time.Sleep(roundTrip/5 - 1)
		s.batches.expect(s.T, "1/0/1 a")
		time.Sleep(2 * time.Nanosecond)
		s.batches.expect(s.T, "1/0/2 b")
		time.Sleep(creditTime)
		s.send("c")
		s.batches.expect(s.T)
	})
	windowTest(t, false, nil, func(s *windowScene) {
		s.send("a")
		s.writer.Send(s.Context(), value(strings.Repeat("b", 300)))
		time.Sleep(roundTrip)
		s.batches.expect(s.T, "1/0/1 a")
	})
}

func TestANearLeaderGetsOnlyFullFollowers(t *testing.T) {
	windowTest(t, false, &ProducerOptions{BatchBytes: 10}, func(s *windowScene) {
		s.writer.Send(s.Context(), value("a"))
		s.arrive("a")
		s.send("bcde")
		s.batches.expect(s.T, "1/0/1 a", "1/0/2 b", "1/0/3 cd")
	})
}

func TestALeaderWithManyRequestsGetsOnlyFullFollowers(t *testing.T) {
	windowTest(t, false, &ProducerOptions{BatchBytes: 10}, func(s *windowScene) {
		s.writer.buffer.client.gatherers.Range(func(_, one any) bool {
			g := one.(*gatherer)
			g.mutex.Lock()
			defer g.mutex.Unlock()
			g.inFlight += requestsFree
			return true
		})
		s.send("abcd")
		s.batches.expect(s.T, "1/0/1 a", "1/0/2 bc")
	})
}

func TestNumberedAppendsKeepTheirOrderThroughFaults(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			var log sequencedLog
			var mutex sync.Mutex
			random := rand.New(rand.NewPCG(seed, 0))
			node := judging(&seen{}, func(_ context.Context, entry *batchEntry) error {
				mutex.Lock()
				fault, delay := random.IntN(40), time.Duration(random.Int64N(int64(roundTrip)/3))
				mutex.Unlock()
				time.Sleep(roundTrip/2 + delay)
				defer time.Sleep(roundTrip / 2)
				switch fault {
				case 0:
					_ = log.take(entry)
					return lostLeader
				case 1:
					time.AfterFunc(20*delay, func() { _ = log.take(entry) })
					return broken
				case 2:
					return throttled
				case 3:
					return denied
				}
				return log.take(entry)
			})
			w := writerFor(t, scripted(t, node), false, nil)
			var pending []*Pending
			for i := range 300 {
				pending = append(pending, w.Send(t.Context(), value(fmt.Sprintf("%03d", i))))
				time.Sleep(roundTrip / 6)
			}
			_ = w.buffer.flush(t.Context())
			time.Sleep(time.Second)
			expectEqual(t, slices.IsSorted(log.contents), true)
			expectEqual(t, len(slices.Compact(slices.Clone(log.contents))), len(log.contents))
			for i, p := range pending {
				outcome := outcomeLetter(errorIn(p.outcome()))
				if slices.Contains(log.contents, fmt.Sprintf("%03d", i)) != (outcome == "c") && outcome != "u" {
					t.Errorf("seed %d: the log contradicts the outcome %s of %d", seed, outcome, i)
				}
			}
			expectEqual(t, w.queueBytes, 0)
		})
	}
}

func TestABurstAfterSmallAppendsCommitsOnASlowLink(t *testing.T) {
	const records, bytes = 1000, 1000
	log := func() *scriptedLog {
		return judging(&seen{}, func(context.Context, *batchEntry) error {
			time.Sleep(roundTrip)
			return nil
		})
	}
	slowTest(t, 500, records*bytes, log, func(ctx context.Context, c *Client) {
		producer := must(c.Producer(ctx, "t", nil))
		w := producer.Partition(0)
		for range 20 {
			must(w.Append(ctx, value("small")))
		}
		for range records {
			w.Send(ctx, Record{Value: make([]byte, bytes)})
		}
		must(0, producer.Flush(ctx))
	})
}
