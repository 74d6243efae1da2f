package quorum

// A shard's compare-and-set. The table decides on the value, and the log only confirms that the
// table was current for the key.

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"google.golang.org/grpc/codes"
)

// CompareAndSet sets a key if it still has the value old, which is nil for an absent key. Unlike
// Put, it cannot erase what another writer, such as a [KV], has written since the table was read.
// It is fenced like every append of the shard. The shard's table must keep the key.
//
// A nil value counts as an empty one. A value that has changed and changed back passes. Further
// records need a key, and go into the same batch. Their values are not compared, but the call
// retries while others write their keys, so those keys should belong to the owner.
//
// After [ErrConflict], nothing was written, and the table has shown another value: read it, and
// decide again. A conflict never ends the shard, even with [ProducerOptions.StopAtFailure].
// [ErrUnknown] does end it.
func (s *Shard) CompareAndSet(
	ctx context.Context, key string, old, value []byte, also ...Record,
) (Committed, error) {
	return s.appendIfValue(ctx, key, old, append([]Record{rowRecord(key, value)}, also...))
}

// CompareAndDelete is like [Shard.CompareAndSet], with a tombstone for the key.
func (s *Shard) CompareAndDelete(
	ctx context.Context, key string, old []byte, also ...Record,
) (Committed, error) {
	return s.appendIfValue(ctx, key, old, append([]Record{{Key: []byte(key)}}, also...))
}

func (s *Shard) appendIfValue(
	ctx context.Context, key string, old []byte, records []Record,
) (Committed, error) {
	refuse := func(failure *Error) (Committed, error) {
		return Committed{}, failure.with(ErrRefused).during("compare-and-set in " + s.writer.at.String())
	}
	if failure := s.checkCompare(key, records); failure != nil {
		return refuse(failure)
	}
	// The grant's record gives the table a leader epoch, which settles an attempt after a failover.
	goal := Position{Offset: s.token.Offset + 1, LastEpoch: s.token.Epoch}
	for pauses := 0; ; {
		if err := s.table.await(ctx, goal, s.writer.buffer.life.Done()); err != nil {
			return refuse(&Error{Code: codes.Aborted, cause: err})
		}
		value, at := s.table.row(key)
		if (value == nil) != (old == nil) || !bytes.Equal(value, old) {
			return refuse(&Error{Code: codes.Aborted, cause: ErrConflict})
		}
		committed, err := s.append(ctx, &Pending{expected: &at.Offset, sameKeys: true,
			leaderEpoch: unlessZero(at.LastEpoch), apart: true, retriesConflict: true}, records...)
		unmet, _ := errors.AsType[*Error](err)
		if unmet == nil || unmet.cause != ErrConflict {
			return committed, err
		}
		// The refusal may be spurious. Only a table that has caught up can tell.
		if goal = (Position{Offset: unmet.number("log_end")}); goal.Offset <= at.Offset {
			if !s.writer.buffer.client.backOff(ctx, pauses, unmet) {
				return refuse(interrupted(ctx, unmet))
			}
			pauses++
		}
	}
}

func (s *Shard) checkCompare(key string, records []Record) *Error {
	switch {
	case s.table == nil:
		return invalid("the shard has no table to compare with, because LeadOptions.NoTable is set")
	case !s.table.keeps(key):
		return invalid("the shard's table does not keep the key; let TableOptions.Keep accept it")
	case slices.ContainsFunc(records, func(r Record) bool { return r.Key == nil }):
		return invalid("each record needs a key")
	}
	return nil
}
