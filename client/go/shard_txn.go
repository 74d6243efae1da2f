package quorum

// A shard's writes of keys. They are those of a KV, with the grant as their last condition.

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
)

// Txn is [KV.Txn] for keys in the shard's partition. It commits only while this copy is the owner,
// and follows the shard's earlier appends. It also works on a topic with leases. Fencing takes one
// of the 128 conditions and writes.
//
// Like Append, it returns when the table shows the writes, and a revoke does not interrupt it.
// After [ErrConflict], nothing was written, and the table shows what made the condition false: read
// it, and decide again. [ErrFenced], [ErrTopicReplaced] and [ErrUnknown] end the shard. Another
// refusal does so only with [ProducerOptions.StopAtFailure].
func (s *Shard) Txn(ctx context.Context, txn Txn) ([]KeyEntry, error) {
	entries, failure := s.writeKeys(ctx, txn)
	if failure != nil {
		return nil, s.settleTxn(ctx, failure.during("write keys of "+s.writer.at.String()), txn)
	}
	if s.table != nil {
		s.offer(entries)
		s.awaitTable(ctx, s.committedOf(entries).Next)
	}
	return entries, nil
}

// CompareAndSet is a [Shard.Txn] that sets a key if it still has the value old, which is nil for an
// absent key. Unlike Put, it cannot erase what another writer, such as a [KV], has written since
// the table was read.
//
// A nil value counts as an empty one. A value that has changed and changed back passes. Further
// records are written with it, without a condition. Each needs a key of its own, and may have
// neither headers nor a time.
func (s *Shard) CompareAndSet(
	ctx context.Context, key string, old, value []byte, also ...Record,
) (Committed, error) {
	return s.writeIfValue(ctx, key, old, append([]Record{rowRecord(key, value)}, also...))
}

// CompareAndDelete is like [Shard.CompareAndSet], with a tombstone for the key.
func (s *Shard) CompareAndDelete(
	ctx context.Context, key string, old []byte, also ...Record,
) (Committed, error) {
	return s.writeIfValue(ctx, key, old, append([]Record{{Key: []byte(key)}}, also...))
}

func (s *Shard) writeIfValue(
	ctx context.Context, key string, old []byte, records []Record,
) (Committed, error) {
	txn := Txn{Conditions: []Condition{{Key: key, IfValue: old}}}
	for _, record := range records {
		switch {
		case record.Key == nil || len(record.Headers) > 0 || !record.Time.IsZero():
			return Committed{}, invalid("each record needs a key, and may have neither headers nor a " +
				"time").with(ErrRefused).during("write keys of " + s.writer.at.String())
		case record.Value == nil:
			txn.Deletes = append(txn.Deletes, string(record.Key))
		default:
			txn.Puts = append(txn.Puts, Put{Key: string(record.Key), Value: record.Value})
		}
	}
	entries, err := s.Txn(ctx, txn)
	if err != nil {
		return Committed{}, err
	}
	return s.committedOf(entries), nil
}

func (s *Shard) writeKeys(ctx context.Context, txn Txn) ([]KeyEntry, *Error) {
	if len(txn.Puts)+len(txn.Deletes) == 0 {
		return nil, invalid("a Txn needs at least one put or delete").with(ErrRefused)
	}
	w, b := s.writer, s.writer.buffer
	kv := b.client.KVWith(w.at.topic, &KVOptions{Partition: &w.at.index})
	write, failure := kv.newWrite(txn, &w.topicID)
	if failure != nil {
		return nil, failure
	}
	request := write.request.Txn
	request.Conditions = append(request.Conditions,
		&pb.TxnRequest_Condition{Condition: &pb.TxnRequest_Condition_IfOwner{IfOwner: s.owner}})
	write.shard = s
	defer b.obstacles.clear(write)

	ctx, cancel := context.WithTimeout(ctx, b.options.Timeout)
	defer cancel()
	if failure := w.awaitEarlier(ctx); failure != nil {
		return nil, failure.with(ErrRefused)
	}
	sending, release := s.sendingContext(ctx)
	defer release()
	return kv.send(sending, write, txn)
}

// sendingContext ends with ctx, unless a revoke has ended that, and at the loss of the shard.
func (s *Shard) sendingContext(ctx context.Context) (context.Context, context.CancelFunc) {
	sending, stop := context.WithCancelCause(s.writer.buffer.life)
	forget := context.AfterFunc(ctx, func() {
		if ctx.Err() == context.Canceled && context.Cause(ctx) != ErrRevoked {
			stop(context.Cause(ctx))
		}
	})
	deadline, _ := ctx.Deadline()
	limited, cancel := context.WithDeadline(sending, deadline)
	return limited, func() { forget(); cancel(); stop(nil) }
}

// settleTxn draws the consequences of a failed Txn, and returns the caller's error.
func (s *Shard) settleTxn(ctx context.Context, failure *Error, txn Txn) *Error {
	w := s.writer
	falseOnes := strings.Split(failure.Metadata["false_conditions"], ",")
	fenced := slices.Contains(
		append(falseOnes, failure.Metadata["condition"]), strconv.Itoa(len(txn.Conditions)))
	switch {
	case failure.outcome == ErrUnknown:
		// The next grant fences an attempt that is still on its way.
		s.lose(fmt.Errorf("%w, because a Txn's outcome is unknown: %v", ErrLost, failure))
		return failure
	case failure.Is(errConditionFailed) && !fenced:
		return s.awaitConflict(ctx, failure)
	case failure.Is(errConditionFailed):
		failure = &Error{Code: codes.FailedPrecondition, Reason: "PRODUCER_FENCED", outcome: ErrRefused,
			Message: "the partition has a new owner", action: failure.action}
	case failure.Is(ErrTopicReplaced):
		// The grant belongs to the old topic, so no later write could commit.
	case !w.buffer.options.StopAtFailure || ctx.Err() != nil:
		return failure
	}
	w.buffer.mutex.Lock()
	defer w.buffer.mutex.Unlock()
	if !w.buffer.closed && w.buffer.life.Err() == nil {
		w.stop(failure)
	}
	return failure
}

// awaitConflict reports a conflict only once the table shows its cause. The caller would otherwise
// decide the same again.
func (s *Shard) awaitConflict(ctx context.Context, conflict *Error) *Error {
	if s.table == nil {
		return conflict
	}
	end := conflict.number("log_end")
	// If the log ends with a record of the system, the table would wait for a heartbeat.
	defer time.AfterFunc(probeDelay, func() { s.table.catchUpTo(end) }).Stop()
	if err := s.table.await(ctx, Position{Offset: end}, s.writer.buffer.life.Done()); err != nil {
		return &Error{Code: codes.Aborted, action: conflict.action, outcome: ErrRefused, cause: err}
	}
	return conflict
}

// offer gives the table the records of a Txn, so that it need not wait for its stream.
func (s *Shard) offer(entries []KeyEntry) {
	first := entries[0].Token
	var records []byte
	for i, entry := range entries {
		if entry.Token != (Token{first.Epoch, first.Offset + int64(i)}) {
			return
		}
		record := Record{Key: []byte(entry.Key), Value: entry.Value}
		records = record.appendTo(records)
	}
	s.writer.onCommit(records,
		&pb.AppendBatchResponse_Committed{BaseOffset: &first.Offset, LeaderEpoch: &first.Epoch})
}

func (s *Shard) committedOf(entries []KeyEntry) Committed {
	w, first, last := s.writer, entries[0].Token, entries[len(entries)-1].Token
	return Committed{
		w.at.topic, w.at.index, first.Offset, Position{w.topicID, last.Offset + 1, last.Epoch}}
}

// committedRecord returns the newest record that the shard knows to be committed.
func (s *Shard) committedRecord() Token {
	if s.table != nil {
		if at := s.table.position(); at.LastEpoch != 0 && at.Offset > s.token.Offset {
			return Token{at.LastEpoch, at.Offset - 1}
		}
	}
	return s.token
}
