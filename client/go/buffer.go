package quorum

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

// Committed describes an append that is in the log permanently.
type Committed struct {
	Topic     string
	Partition uint32
	// Offset is that of the first record. The others have the offsets that follow.
	Offset int64
	// Next is the position behind the last record.
	Next Position
}

// Pending is an append whose outcome may still be open.
type Pending struct {
	writer *Writer
	// Nil unless it is a Send of a scope.
	scope *Scope
	// The neighbours among the buffer's open appends. Its mutex guards them, and the channel.
	older, newer *Pending
	// Nil until somebody waits. Closed when the append is settled.
	done chan struct{}
	// The outcome, which is valid once the append is settled.
	offset, epoch int64
	failure       *Error

	// The encoded records, their number, and their size.
	records      []byte
	count, bytes int
	deadline     time.Time
	// May be nil.
	condition *appendCondition
	// The part of the buffer that the append holds.
	share   int64
	settled atomic.Bool
	// Whether the program has asked for the outcome.
	awaited atomic.Bool
	// Whether Flush must report a failure.
	async bool
	// Whether it needs a batch of its own, and whether it is the first of a block.
	apart, beginsBatch bool
}

// appendCondition has the fields of AppendRequest.
type appendCondition struct {
	offset, leaderEpoch *int64
	sameKeys            bool
}

// Done returns a channel that is closed when the append has its outcome.
func (p *Pending) Done() <-chan struct{} {
	p.awaited.Store(true)
	return p.channel()
}

func (p *Pending) channel() <-chan struct{} {
	p.writer.buffer.mutex.Lock()
	defer p.writer.buffer.mutex.Unlock()
	if p.done == nil {
		p.done = make(chan struct{})
		if p.settled.Load() {
			close(p.done)
		}
	}
	return p.done
}

// Wait returns the outcome. If the context ends first, the error is [ErrUnknown], the append goes
// on, and Wait may be called again.
func (p *Pending) Wait(ctx context.Context) (Committed, error) {
	if !p.await(ctx) {
		return Committed{}, p.writer.describe(interrupted(ctx, nil).with(ErrUnknown))
	}
	p.awaited.Store(true)
	return p.outcome()
}

// await reports whether the append has its outcome.
func (p *Pending) await(ctx context.Context) bool {
	if !p.settled.Load() {
		select {
		case <-p.channel():
		case <-ctx.Done():
		}
	}
	return p.settled.Load()
}

func (p *Pending) outcome() (Committed, error) {
	if p.failure != nil {
		return Committed{}, p.failure
	}
	w := p.writer
	next := Position{w.topicID, p.offset + int64(p.count), p.epoch}
	return Committed{w.at.topic, w.at.index, p.offset, next}, nil
}

// buffer holds the appends without an outcome, for any number of writers.
type buffer struct {
	client  *Client
	options ProducerOptions
	budget  *semaphore.Weighted
	// Nil unless the buffer belongs to a shard.
	obstacles *obstacles
	// Ends when the producer or its client is closed.
	life context.Context
	end  context.CancelCauseFunc
	// Guards enlist.
	firstSend sync.Once

	// Also guards the queues of the writers.
	mutex sync.Mutex
	// The newest of the appends without an outcome, or nil.
	newest *Pending
	closed bool
	// The Sends outside of any scope.
	sends
	// The scopes with a failure that no Flush of theirs has returned.
	failedScopes []*Scope
	// The failed Sends that will be logged, unless the program asks for them first.
	unheard []*Pending
}

// sends is what the flushes of a buffer or a scope share.
type sends struct {
	// The gravest failure. Nothing clears it, because a flush cannot know whose Send has failed.
	failed error
	// The calls of Flush and Close that are waiting.
	flushes int
}

func newBuffer(c *Client, options ProducerOptions) *buffer {
	b := &buffer{client: c, options: options,
		budget: semaphore.NewWeighted(int64(options.BufferBytes))}
	b.life, b.end = context.WithCancelCause(c.life)
	return b
}

// enlist lets [Client.Close] flush the buffer. A buffer without a Send needs no flush, because a
// caller awaits each of its appends.
func (b *buffer) enlist() {
	c := b.client
	// Close sets its flag before it reads the set, so one of the two notices the other.
	c.senders.Store(b, nil)
	context.AfterFunc(b.life, func() { c.senders.Delete(b) })
	if c.closing.Load() {
		b.mutex.Lock()
		defer b.mutex.Unlock()
		b.closed = true
	}
}

// memory adds the append's own object, and what the allocator rounds up.
func (p *Pending) memory() int { return 192 + p.bytes + p.bytes/8 }

// reserve waits until the buffer has room for the append.
func (b *buffer) reserve(ctx context.Context, p *Pending) *Error {
	if ctx.Err() != nil {
		return interrupted(ctx, nil)
	}
	share := int64(min(p.memory(), b.options.BufferBytes))
	if !b.budget.TryAcquire(share) {
		ctx, cancel := context.WithDeadline(ctx, p.deadline)
		defer cancel()
		// The end of a shard does not free the room that the other shards hold.
		defer context.AfterFunc(b.life, cancel)()
		if b.budget.Acquire(ctx, share) != nil {
			if b.life.Err() != nil {
				return interrupted(b.life, nil)
			}
			failure := interrupted(ctx, nil)
			failure.Message = "the producer's buffer is full"
			return failure
		}
	}
	p.share = share
	return nil
}

// The callers of the next four hold the mutex.

func (b *buffer) addOpen(p *Pending) {
	if p.older, b.newest = b.newest, p; p.older != nil {
		p.older.newer = p
	}
	if p.scope != nil {
		p.scope.open++
	}
}

// removeOpen also takes an append that was never added.
func (b *buffer) removeOpen(p *Pending) {
	switch {
	case p.newer != nil:
		p.newer.older = p.older
	case b.newest == p:
		b.newest = p.older
	default:
		return
	}
	if p.older != nil {
		p.older.newer = p.newer
	}
	if p.scope != nil {
		p.scope.open--
	}
	p.older, p.newer = nil, nil
}

func (b *buffer) noteFailedSend(p *Pending) {
	if s := p.scope; s == nil {
		b.failed = graver(b.failed, p.failure)
	} else {
		if s.unreported == nil {
			b.failedScopes = append(b.failedScopes, s)
		}
		s.failed, s.unreported = graver(s.failed, p.failure), graver(s.unreported, p.failure)
	}
	if b.unheard = append(b.unheard, p); len(b.unheard) == 1 {
		b.client.unheard.Store(b, nil)
		time.AfterFunc(unheardDelay, b.logUnheard)
	}
}

// settle gives appends their outcome. Without a failure, they have their offsets already.
func (b *buffer) settle(appends []*Pending, failure *Error) {
	var shares int64
	for _, p := range appends {
		shares += p.share
	}
	// A sender that waits for room wakes once for each batch.
	b.budget.Release(shares)
	for _, p := range appends {
		p.failure, p.records = failure, nil
		if p.async && failure != nil {
			b.noteFailedSend(p)
		}
		b.removeOpen(p)
		p.settled.Store(true)
		if p.done != nil {
			close(p.done)
		}
	}
}

// The time that a program has to ask for a failed Send. It also limits the rate of the log.
const unheardDelay = time.Second

// logUnheard logs the failed Sends that nobody has asked for, because their records are lost.
func (b *buffer) logUnheard() {
	b.mutex.Lock()
	unheard := slices.DeleteFunc(b.unheard, func(p *Pending) bool {
		return p.awaited.Load() || b.flushes > 0 || p.scope != nil && p.scope.flushes > 0
	})
	b.unheard = nil
	b.client.unheard.Delete(b)
	b.mutex.Unlock()
	if len(unheard) > 0 {
		b.client.logger().Error("quorum: a Send has failed, and nobody awaits it",
			"sends", len(unheard), "error", unheard[0].failure)
	}
}

// graver returns the first error, unless only the second one is an unknown outcome. A caller would
// send a refused record again.
func graver(first, second error) error {
	if first == nil || errors.Is(second, ErrUnknown) && !errors.Is(first, ErrUnknown) {
		return second
	}
	return first
}

func (b *buffer) beginFlush(of *sends) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	of.flushes++
}

func (b *buffer) endFlush(of *sends) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	of.flushes--
}

// report runs a Flush or a Close of the program, which thereby learns of the failed Sends.
func (b *buffer) report(wait func() error) error {
	b.beginFlush(&b.sends)
	defer b.endFlush(&b.sends)
	if err := wait(); err != nil {
		return err
	}
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.unheard = nil
	return b.failure()
}

// failure returns the result of a flush. The caller holds the mutex.
func (b *buffer) failure() error {
	failed := b.failed
	for _, s := range b.failedScopes {
		failed = graver(failed, s.unreported)
	}
	return failed
}

func (b *buffer) flush(ctx context.Context) error {
	return b.report(func() error { return awaitAll(ctx, b.openAppends()) })
}

func (b *buffer) close(ctx context.Context) error {
	return b.report(func() error { _ = b.drain(ctx); return nil })
}

// openAppends begins with the newest. After a wait for that one, the others rarely need any.
func (b *buffer) openAppends() (open []*Pending) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	for p := b.newest; p != nil; p = p.older {
		open = append(open, p)
	}
	return open
}

// awaitAll fails only if the context ends first.
func awaitAll(ctx context.Context, open []*Pending) error {
	for _, p := range open {
		if !p.await(ctx) {
			return interrupted(ctx, nil).with(ErrUnknown).during("flush")
		}
	}
	return nil
}

// drain refuses new appends, waits for the open ones, and returns the result of a flush.
func (b *buffer) drain(ctx context.Context) error {
	b.mutex.Lock()
	b.closed = true
	b.mutex.Unlock()
	defer b.end(ErrClosed)
	// The end of the buffer's life decides all appends at once.
	defer context.AfterFunc(ctx, func() { b.end(ErrClosed) })()
	_ = awaitAll(context.Background(), b.openAppends())
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.failure()
}
