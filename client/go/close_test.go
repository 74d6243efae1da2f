package quorum

// The open Sends of a producer or a client that is closed.

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestAProducerThatIsClosedInAHurryDecidesEveryAppend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, ctx := newGate(t), patience(t)
		p := must(g.client.Producer(ctx, "t", nil))
		onItsWay, waiting := g.block(t, p.Partition(0)), p.Partition(0).Send(ctx, value("a"))
		expectError(t, p.Close(soon(t)), ErrUnknown)
		_, err := onItsWay.Wait(ctx)
		expectError(t, err, ErrUnknown, ErrClosed)
		_, err = waiting.Wait(ctx)
		expectError(t, err, ErrRefused, ErrClosed)
		_, err = p.Put(ctx, "k", nil)
		expectError(t, err, ErrRefused, ErrClosed)
		expectError(t, g.client.Close(), nil)
	})
}

func TestClosingAClientFlushesAndRefusesNewSends(t *testing.T) {
	for _, named := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g, ctx := newGate(t), patience(t)
			w, unused := writerFor(t, g.client, named, nil), writerFor(t, g.client, named, nil)
			g.block(t, w)
			waiting := w.Send(ctx, value("a"))
			first := inBackground(g.client.Close)
			synctest.Wait()
			for _, late := range []*Writer{w, unused} {
				expectError(t, errorIn(late.Send(ctx, value("late")).Wait(ctx)), ErrRefused, ErrClosed)
			}
			close(g.opened)
			// A second call must not cut the flush short.
			expectError(t, g.client.Close(), nil)
			expectError(t, <-first, ErrRefused, ErrClosed)
			expectError(t, errorIn(waiting.Wait(ctx)), nil)
			expectEqual(t, len(g.batches.take()), 2)
		})
	}
}

func TestClosingAClientReturnsTheFailuresOfItsOpenProducers(t *testing.T) {
	for closes, want := range map[bool]error{false: ErrRefused, true: nil} {
		synctest.Test(t, func(t *testing.T) {
			g, ctx := newGate(t), patience(t)
			p := must(g.client.Producer(ctx, "t", nil))
			p.Send(ctx, value("X"))
			if expectError(t, p.Flush(ctx), ErrRefused); closes {
				expectError(t, p.Close(ctx), ErrRefused)
			}
			expectError(t, g.client.Close(), want)
		})
	}
}

func TestAnOutageDelaysCloseByOneTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := scripted(t, judging(&seen{}, func(_ context.Context, entry *batchEntry) error {
			return map[string]error{"a": throttled, "b": lostLeader}[valuesOf(entry)]
		}))
		for _, text := range []string{"a", "a", "b", "a"} {
			w := writerFor(t, client, false, &ProducerOptions{BatchBytes: 1})
			for range 10 {
				w.Send(t.Context(), value(text))
			}
		}
		began := time.Now()
		expectError(t, client.Close(), ErrUnknown)
		expectEqual(t, time.Since(began).Round(10*time.Second), defaultTimeout)
	})
}

func TestClosingAClientFlushesAShardForOneTimeout(t *testing.T) {
	for _, verdict := range []error{nil, throttled} {
		ownerTest(t, func(t *testing.T, l *leading, c call) {
			l.verdict = func() error { time.Sleep(time.Second); return verdict }
			pending := c.Send(c.ctx, value("v"))
			closed := inBackground(l.client.Close)
			if verdict != nil {
				l.live(defaultTimeout - 3*time.Second)
				expectEqual(t, len(closed), 0)
				time.Sleep(5 * time.Second)
				expectEqual(t, len(closed), 1)
			}
			err := <-closed
			expectEqual(t, errors.Is(errorIn(pending.Wait(t.Context())), err), true)
			expectEqual(t, err == nil, verdict == nil)
		})
	}
}
