package quorum

import (
	"context"
	"sync/atomic"
)

// barrier lets concurrent callers share one question for the end of the log. An answer serves only
// the callers that came before its question was sent, because an earlier question may miss an
// append that they know of. The callers take turns, and one that finds no such answer asks itself.
type barrier struct {
	// Has a value while a caller has its turn.
	turn chan struct{}
	// The number of questions so far.
	asked atomic.Uint64

	// Only the caller whose turn it is uses these.
	answered uint64
	end      logEnd
}

// pass gives ask the leader of the last answer.
func (b *barrier) pass(
	ctx context.Context, ask func(leader int32) (logEnd, *Error),
) (Position, *Error) {
	before := b.asked.Load()
	select {
	case b.turn <- struct{}{}:
	case <-ctx.Done():
		return Position{}, interrupted(ctx, nil)
	}
	defer func() { <-b.turn }()
	if b.answered <= before {
		number := b.asked.Add(1)
		end, failure := ask(b.end.leader)
		if failure != nil {
			return Position{}, failure
		}
		b.answered, b.end = number, end
	}
	return b.end.Position, nil
}
