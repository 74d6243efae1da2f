package quorum

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"
)

// Shard is a partition that this copy owns, for one call of the function of [Client.Lead]. Its
// appends are those of a [Writer]. Once the partition has a new owner, they fail: with [ErrLost] if
// the member knows of the loss, and otherwise with [ErrFenced].
//
// Append, AppendIf, Put and Delete also wait until the table shows their records, so a decision is
// not made twice. A revoke does not end that wait. If their context ends for another reason, they
// report the commit, and the shard is lost.
type Shard struct {
	writer *Writer
	table  *Table
	token  Token
	lease  *atomic.Pointer[time.Time]
	life   context.Context
	end    context.CancelCauseFunc
	// Closed when the function has returned, and the context has ended.
	done chan struct{}
}

// Partition returns the index of the partition.
func (s *Shard) Partition() uint32 { return s.writer.at.index }

// Token returns the name of this grant.
func (s *Shard) Token() Token { return s.token }

// Table returns the last value of each key. It has all records of earlier owners, and follows the
// log, also for the records of other producers.
func (s *Shard) Table() *Table { return s.table }

// Held reports whether the member may still act outside the log. Unlike the context, it reads the
// clock, so it is right at once after a pause of the process. If the topic's lead.grace.ms equals
// its lead.timeout.ms, it is never true for two owners at a time.
func (s *Shard) Held() bool {
	return s.writer.buffer.life.Err() == nil && s.life.Err() == nil &&
		time.Now().Before(*s.lease.Load())
}

// Send is [Writer.Send]. The shard is handed over only after these appends have their outcomes.
func (s *Shard) Send(ctx context.Context, records ...Record) *Pending {
	return s.writer.Send(ctx, records...)
}

// Flush is like [Producer.Flush].
func (s *Shard) Flush(ctx context.Context) error { return s.writer.buffer.flush(ctx) }

// Append is [Writer.Append].
func (s *Shard) Append(ctx context.Context, records ...Record) (Committed, error) {
	committed, err := s.writer.Append(ctx, records...)
	return s.shown(ctx, committed, err)
}

// AppendIf is [Writer.AppendIf].
func (s *Shard) AppendIf(ctx context.Context, offset int64, records ...Record) (Committed, error) {
	committed, err := s.writer.AppendIf(ctx, offset, records...)
	return s.shown(ctx, committed, err)
}

// Put is [Writer.Put].
func (s *Shard) Put(ctx context.Context, key string, value []byte) (Committed, error) {
	committed, err := s.writer.Put(ctx, key, value)
	return s.shown(ctx, committed, err)
}

// Delete is [Writer.Delete].
func (s *Shard) Delete(ctx context.Context, key string) (Committed, error) {
	committed, err := s.writer.Delete(ctx, key)
	return s.shown(ctx, committed, err)
}

func (s *Shard) shown(ctx context.Context, committed Committed, err error) (Committed, error) {
	if err != nil || s.table == nil {
		return committed, err
	}
	writing := s.writer.buffer.life
	wait, cancel := context.WithCancel(writing)
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		if context.Cause(ctx) != ErrRevoked {
			cancel()
		}
	})()
	if err := s.table.await(wait, committed.Next); err != nil && writing.Err() == nil {
		s.lose(fmt.Errorf("%w, because its table lacks an append: %w", ErrLost, err))
	}
	return committed, nil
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
}

// run returns an error of the function only if the shard had not ended by then.
func (s *Shard) run(needs start, work func(context.Context, *Shard) error) error {
	defer s.writer.buffer.end(ErrClosed)
	if needs.previous != nil {
		<-needs.previous.done
	}
	select {
	case <-needs.leased:
	case <-s.life.Done():
	}
	if s.table != nil && s.table.await(s.life, needs.goal) != nil || !s.Held() {
		s.end(ErrLost)
		return nil
	}
	err := work(s.life, s)
	ended := s.ended()
	// After a loss this returns at once.
	flushed := s.writer.buffer.close(context.Background())
	if ended || err == nil && (flushed == nil || s.ended()) {
		return nil
	}
	return fmt.Errorf("quorum: the work on %s has failed: %w", s.writer.at, cmp.Or(err, flushed))
}

// ended takes the mutex because a writer fails its appends before it ends the context.
func (s *Shard) ended() bool {
	s.writer.buffer.mutex.Lock()
	defer s.writer.buffer.mutex.Unlock()
	return s.life.Err() != nil
}
