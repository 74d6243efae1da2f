package quorum

// Flushes of a producer that several callers share. The gate refuses each batch with an "X".

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func sharedProducerTest(t *testing.T, test func(*testing.T, context.Context, *gate, *Producer)) {
	synctest.Test(t, func(t *testing.T) {
		g, ctx := newGate(t), patience(t)
		test(t, ctx, g, must(g.client.Producer(ctx, "t", nil)))
	})
}

func TestAFlushDoesNotTakeAnotherCallersFailure(t *testing.T) {
	sharedProducerTest(t, func(t *testing.T, ctx context.Context, _ *gate, p *Producer) {
		p.Send(ctx, value("X"))
		expectError(t, p.Flush(ctx), ErrRefused)
		must(p.Send(ctx, value("a")).Wait(ctx))
		expectError(t, p.Flush(ctx), ErrRefused)
		expectError(t, p.Scope().Flush(ctx), nil)
		expectError(t, p.Close(ctx), ErrRefused)
		expectError(t, p.Close(ctx), ErrRefused)
	})
}

func TestAFailedSendBelongsToItsScope(t *testing.T) {
	sharedProducerTest(t, func(t *testing.T, ctx context.Context, _ *gate, p *Producer) {
		failing, other := p.Scope(), p.Scope()
		// The second Send of each round is refused before it gets into the queue.
		for _, records := range [][]Record{{value("X")}, nil} {
			failing.Partition(0).Send(ctx, records...)
			other.Partition(0).Send(ctx, value("a"))
			expectError(t, other.Flush(ctx), nil)
			for range 2 {
				expectError(t, p.Flush(ctx), ErrRefused)
			}
			for range 2 {
				expectError(t, failing.Flush(ctx), ErrRefused)
				expectError(t, p.Flush(ctx), nil)
			}
		}
		must(failing.Send(ctx, value("a")).Wait(ctx))
		expectError(t, failing.Flush(ctx), ErrRefused)
		expectError(t, p.Close(ctx), nil)
	})
}

func TestCloseReportsAScopeThatWasNotFlushed(t *testing.T) {
	sharedProducerTest(t, func(t *testing.T, ctx context.Context, g *gate, p *Producer) {
		flushed := p.Scope()
		flushed.Send(ctx, value("X"))
		p.Scope().Send(ctx, value("X"))
		expectError(t, flushed.Flush(ctx), ErrRefused)
		expectError(t, g.client.Close(), ErrRefused)
	})
}

func TestAScopeWaitsOnlyForItsOwnSends(t *testing.T) {
	sharedProducerTest(t, func(t *testing.T, ctx context.Context, g *gate, p *Producer) {
		held, idle := p.Scope(), p.Scope()
		g.block(t, p.Partition(0))
		held.Partition(0).Send(ctx, value("X"))
		p.Partition(0).Send(ctx, value("a"))
		expectError(t, idle.Flush(soon(t)), nil)
		expectError(t, held.Flush(soon(t)), ErrUnknown, context.DeadlineExceeded)
		close(g.opened)
		// The flush that gave up has not returned the failure.
		expectError(t, p.Flush(ctx), ErrRefused)
		expectError(t, held.Flush(ctx), ErrRefused)
	})
}

func TestOnlyItsOwnScopeKeepsAFailedSendOutOfTheLog(t *testing.T) {
	sharedProducerTest(t, func(t *testing.T, ctx context.Context, g *gate, p *Producer) {
		var logs seen
		g.client.ownLogger = slog.New(notingHandler{slog.DiscardHandler, &logs, slog.LevelError})
		for _, own := range []bool{true, false} {
			sender, flusher, want := p.Scope(), p.Scope(), []string{unheardSend}
			if own {
				flusher, want = sender, nil
			}
			sender.Send(ctx, value("X"))
			synctest.Wait()
			expectEqual(t, flusher.Flush(ctx) != nil, own)
			time.Sleep(time.Minute)
			logs.expect(t, want...)
		}
	})
}
