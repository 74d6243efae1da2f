package quorum

import (
	"context"
	"slices"
)

// Scope is a view of a [Producer] whose Flush covers only its own Sends. Callers that share a
// producer take a new scope for each unit of work, such as a consumer's batch. One caller's failed
// Send then fails that caller, and no other. A scope is cheap, and needs no Close.
type Scope struct {
	producer *Producer
	// The buffer's mutex guards the rest.
	sends
	// The Sends without an outcome.
	open int
	// The gravest failure that no Flush of the scope has returned.
	unreported error
}

// Scope returns a new scope. Its records share the producer's buffer, batches and order.
func (p *Producer) Scope() *Scope { return &Scope{producer: p} }

// Send is [Producer.Send] in this scope.
func (s *Scope) Send(ctx context.Context, record Record) *Pending {
	return s.producer.writerOf(record).send(ctx, s, []Record{record})
}

// Append is [Producer.Append]. It returns its own failure, so no Flush reports that.
func (s *Scope) Append(ctx context.Context, record Record) (Committed, error) {
	return s.producer.Append(ctx, record)
}

// Put is [Producer.Put].
func (s *Scope) Put(ctx context.Context, key string, value []byte) (Committed, error) {
	return s.producer.Put(ctx, key, value)
}

// Delete is [Producer.Delete].
func (s *Scope) Delete(ctx context.Context, key string) (Committed, error) {
	return s.producer.Delete(ctx, key)
}

// Partition is [Producer.Partition] in this scope.
func (s *Scope) Partition(index uint32) ScopeWriter {
	return ScopeWriter{s.producer.Partition(index), s}
}

// Flush is like [Producer.Flush] for the Sends of this scope, so a failure also fails every later
// Flush of the scope. The producer's own Flush and Close report that failure only until a Flush of
// the scope has returned it.
func (s *Scope) Flush(ctx context.Context) error {
	b := s.producer.buffer
	b.beginFlush(&s.sends)
	defer b.endFlush(&s.sends)
	if err := awaitAll(ctx, s.openSends()); err != nil {
		return err
	}
	b.mutex.Lock()
	defer b.mutex.Unlock()
	s.unreported = nil
	b.failedScopes = slices.DeleteFunc(b.failedScopes, func(other *Scope) bool { return other == s })
	b.unheard = slices.DeleteFunc(b.unheard, func(p *Pending) bool { return p.scope == s })
	return s.failed
}

// openSends begins with the newest, like [buffer.openAppends].
func (s *Scope) openSends() (open []*Pending) {
	b := s.producer.buffer
	b.mutex.Lock()
	defer b.mutex.Unlock()
	for p := b.newest; len(open) < s.open; p = p.older {
		if p.scope == s {
			open = append(open, p)
		}
	}
	return open
}

// ScopeWriter is a [Writer] whose Sends belong to a [Scope].
type ScopeWriter struct {
	*Writer
	scope *Scope
}

// Send is [Writer.Send] in the scope.
func (w ScopeWriter) Send(ctx context.Context, records ...Record) *Pending {
	return w.send(ctx, w.scope, records)
}
