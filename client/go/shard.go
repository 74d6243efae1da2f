package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

// Shard is a partition that this copy owns, for one call of the function of [Client.Lead]. Its
// appends are those of a [Writer]. Once the partition has a new owner, they fail: with [ErrLost] if
// the member knows of the loss, and otherwise with [ErrFenced].
//
// All appends but Send return only when the table shows their records, so that a decision is not
// made twice. Without a deadline they wait for a leader as long as the shard lives. A revoke does
// not interrupt an append that was sent. If its context ends for another reason, the shard is lost,
// because the table may lack a record that is in the log.
type Shard struct {
	writer *Writer
	table  *Table
	token  Token
	// The grant's producer.
	owner *pb.TxnRequest_Owner
	// The slots of its Txns.
	busy  busySlots
	lease *atomic.Pointer[time.Time]
	life  context.Context
	end   context.CancelCauseFunc
	// The topic's lead.timeout.ms at the grant.
	timeout time.Duration
	// Closed when the function has returned, and the context has ended.
	done chan struct{}
}

// Partition returns the index of the partition.
func (s *Shard) Partition() uint32 { return s.writer.at.index }

// Token returns the fencing token of this ownership grant.
func (s *Shard) Token() Token { return s.token }

// Table returns the last value of each key. It has all records of earlier owners, and follows the
// log, also for the records of other producers. Its rows are current only while the shard lives.
func (s *Shard) Table() *ShardTable {
	if s.table == nil {
		return nil
	}
	return &ShardTable{s.table}
}

// Held reports whether the member may still act outside the log. Unlike the context, it reads the
// clock, so it is right at once after a pause of the process. It is never true for two owners at
// a time, unless the topic's lead.grace.ms is below its lead.timeout.ms.
func (s *Shard) Held() bool {
	return s.writer.buffer.life.Err() == nil && s.life.Err() == nil &&
		time.Now().Before(*s.lease.Load())
}

// Send is [Writer.Send]. The shard is handed over only after these appends have their outcomes.
//
// A Send that fails ends the shard, so that no later record, such as a position, commits without
// it. Use Append for a record that may be refused.
func (s *Shard) Send(ctx context.Context, records ...Record) *Pending {
	return s.writer.Send(ctx, records...)
}

// Flush is like [Producer.Flush].
func (s *Shard) Flush(ctx context.Context) error { return s.writer.buffer.flush(ctx) }

// Append is [Writer.Append].
func (s *Shard) Append(ctx context.Context, records ...Record) (Committed, error) {
	return s.append(ctx, &Pending{}, records...)
}

// AppendIf is [Writer.AppendIf].
func (s *Shard) AppendIf(ctx context.Context, offset int64, records ...Record) (Committed, error) {
	return s.append(ctx, pendingIfAt(offset), records...)
}

// Put is [Writer.Put]. It overwrites what other writers, such as a [KV], have written to the key,
// because fencing stops only earlier owners. [Shard.CompareAndSet] does not.
func (s *Shard) Put(ctx context.Context, key string, value []byte) (Committed, error) {
	return s.Append(ctx, rowRecord(key, value))
}

// Delete is [Writer.Delete]. Like Put, it overwrites other writers.
func (s *Shard) Delete(ctx context.Context, key string) (Committed, error) {
	return s.Append(ctx, Record{Key: []byte(key)})
}

func (s *Shard) append(ctx context.Context, p *Pending, records ...Record) (Committed, error) {
	s.writer.enqueue(ctx, p, records)
	if !p.await(ctx) && s.writer.withdraw(ctx, p) != nil && context.Cause(ctx) == ErrRevoked {
		var cancel context.CancelFunc
		ctx, cancel = pastRevoke(ctx)
		defer cancel()
	}
	committed, err := s.writer.finish(ctx, p)
	if errors.Is(err, ErrUnknown) {
		// A writer that gives a batch up ends the shard itself, under this mutex, and names the cause.
		s.writer.buffer.mutex.Lock()
		if s.writer.ended == nil {
			s.lose(fmt.Errorf("%w, because an append's outcome is unknown: %v", ErrLost, err))
		}
		s.writer.buffer.mutex.Unlock()
	} else if err == nil && s.table != nil {
		s.awaitTable(ctx, committed.Next)
	}
	return committed, err
}

// pastRevoke replaces a context that a revoke has ended. Its deadline still holds.
func pastRevoke(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, limited := ctx.Deadline(); limited {
		return context.WithDeadline(context.Background(), deadline)
	}
	return context.WithCancel(context.Background())
}

func (s *Shard) awaitTable(ctx context.Context, goal Position) {
	writing := s.writer.buffer.life
	err := s.table.await(ctx, goal, writing.Done())
	if err != nil && context.Cause(ctx) == ErrRevoked {
		ctx, cancel := pastRevoke(ctx)
		defer cancel()
		err = s.table.await(ctx, goal, writing.Done())
	}
	if err != nil && writing.Err() == nil {
		s.lose(fmt.Errorf("%w, because its table has not applied an append: %w", ErrLost, err))
	}
}

// lose also refuses the appends that are not sent yet.
func (s *Shard) lose(cause error) {
	s.end(cause)
	s.writer.buffer.end(fmt.Errorf("%w: %w", ErrClosed, cause))
}

// start says what a shard needs before its function is called.
type start struct {
	// The partition's shard before this one; may be nil.
	previous *Shard
	// Closed when the member has a lease.
	leased <-chan struct{}
	// The table must reach it.
	goal Position
	// The end of the pause after a failure.
	notBefore time.Time
}

// run returns an error of the function only if the shard had not ended by then.
func (s *Shard) run(needs start, work func(context.Context, *Shard) error) error {
	defer s.writer.buffer.end(ErrClosed)
	if needs.previous != nil {
		<-needs.previous.done
	}
	if pause := time.Until(needs.notBefore); pause > 0 {
		sleep(s.life, pause)
	}
	select {
	case <-needs.leased:
	case <-s.life.Done():
	}
	if s.table != nil && s.table.await(s.life, needs.goal, nil) != nil || !s.Held() {
		s.end(ErrLost)
		return nil
	}
	err := work(s.life, s)
	ended := s.ended()
	flushing := context.Background()
	if err != nil && !ended {
		// A partition without a leader must not keep the error from being reported.
		var cancel context.CancelFunc
		flushing, cancel = context.WithTimeout(flushing, defaultTimeout)
		defer cancel()
	}
	// After a loss this returns at once.
	flushed := s.writer.buffer.drain(flushing)
	if ended || err == nil && (flushed == nil || s.ended()) {
		return nil
	}
	return fmt.Errorf("quorum: the function for %s failed: %w", s.writer.at, cmp.Or(err, flushed))
}

// refusal returns the refused append that has ended the shard, or nil. Fencing is no such failure,
// because it only shows that the partition has a new owner.
func (s *Shard) refusal() *Error {
	w := s.writer
	w.buffer.mutex.Lock()
	defer w.buffer.mutex.Unlock()
	if w.ended == nil || context.Cause(s.life) != error(w.ended) ||
		w.endedBy.outcome != ErrRefused || w.endedBy.Is(ErrFenced) {
		return nil
	}
	return w.endedBy
}

// ended takes the mutex because a writer fails its appends before it ends the context.
func (s *Shard) ended() bool {
	s.writer.buffer.mutex.Lock()
	defer s.writer.buffer.mutex.Unlock()
	return s.life.Err() != nil
}
