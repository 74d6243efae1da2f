package quorum

// Batches in flight. A partition remembers five batches of a producer, and takes one only if no
// sequence is missing before it. So up to four followers may leave before the oldest batch has its
// answer, and one that arrives early is merely refused. A follower gets one attempt. Only the
// oldest batch is repeated and judged, as if it were alone (batch.go).
//
// If the oldest batch fails permanently, the writer raises its epoch. Otherwise a new batch could
// fill the gap, and let a delayed follower commit. A named producer cannot raise its epoch, so it
// has no followers.

import (
	"context"
	"slices"
	"time"
)

const (
	followersMax = 4
	// The bytes in flight stay within twice those that were sent and committed in this time. So a
	// narrow link carries one large batch at a time, and nothing follows a batch that hangs.
	creditTime = time.Second
	// A leader that has committed faster gets only full followers, because smaller batches would
	// cost it more than they gain. So does one that is busy with the client's other partitions.
	distantCommitMin = 10 * time.Millisecond
	followerPauseMin = 100 * time.Microsecond
)

// flight is a batch that has left the queue.
type flight struct {
	appends []*Pending
	try     attempt
	// The start of its first attempt; zero once that has failed.
	sentAt time.Time
	// The one attempt of a follower; nil for any other batch.
	early *attempt
}

func (f *flight) deadline() time.Time { return f.appends[len(f.appends)-1].deadline }

// window has the followers of a writer. The buffer's mutex guards it.
type window struct {
	followers []*flight
	// The attempt of the newest batch; nil if no batch may follow it.
	newest *attempt
	// The bytes of the oldest batch and its followers.
	bytes int
	// Whether a timer will call sendAhead.
	pausing bool

	// The leader of the last commit, the time that this took, and the leader's shortest such time.
	leader            int32
	lastTook, fastest time.Duration
	// The committed batches that count as credit, and the sum of their bytes.
	recent []creditEntry
	credit int
}

type creditEntry struct {
	sentAt time.Time
	bytes  int
}

// noteCommit frees the place of the oldest batch.
func (v *window) noteCommit(f *flight, leader int32) {
	if v.bytes -= f.try.bytes; len(v.followers) == 0 {
		v.newest = nil
	}
	if f.sentAt.IsZero() {
		return
	}
	// A clock may be too coarse for a commit, and 0 means that there was none.
	v.lastTook = max(time.Since(f.sentAt), 1)
	if leader != v.leader || v.fastest == 0 || v.lastTook < v.fastest {
		v.leader, v.fastest = leader, v.lastTook
	}
	v.recent = append(v.recent, creditEntry{f.sentAt, f.try.bytes})
	v.credit += f.try.bytes
	v.expireCredit()
}

func (v *window) expireCredit() {
	for len(v.recent) > 0 && time.Since(v.recent[0].sentAt) > creditTime {
		v.credit -= v.recent[0].bytes
		v.recent = v.recent[1:]
	}
}

// openWindow lets batches follow the first attempt of the oldest one.
func (w *Writer) openWindow(first *attempt) {
	w.buffer.mutex.Lock()
	defer w.buffer.mutex.Unlock()
	w.window.newest, w.window.bytes = first, first.bytes
	w.sendAhead()
}

// closeWindow follows a failed attempt. Nothing is sent ahead until all followers are decided.
func (w *Writer) closeWindow(f *flight) {
	w.buffer.mutex.Lock()
	defer w.buffer.mutex.Unlock()
	f.sentAt, w.window.newest, w.window.recent, w.window.credit = time.Time{}, nil, nil, 0
}

// mayFollow checks all but the pause. The caller holds the mutex.
func (w *Writer) mayFollow() bool {
	v, batchBytes := &w.window, w.buffer.options.BatchBytes
	if v.newest == nil || v.pausing || len(v.followers) == followersMax || len(w.queue) == 0 ||
		w.queueBytes < batchBytes && (v.fastest < distantCommitMin || v.newest.gatherer.isCrowded()) {
		return false
	}
	v.expireCredit()
	head := w.queue[0]
	bytes := max(min(w.queueBytes, batchBytes), head.bytes)
	return v.bytes+bytes <= 2*v.credit && !head.apart && time.Now().Before(head.deadline) &&
		w.buffer.life.Err() == nil &&
		!slices.ContainsFunc(v.followers, func(f *flight) bool { return f.early.hasFailed() })
}

// sendAhead sends as many followers as it may. The caller holds the mutex.
func (w *Writer) sendAhead() {
	for v := &w.window; w.mayFollow(); {
		// The requests take different streams, so batches that leave together overtake each other.
		g := v.newest.gatherer
		if pause := max(v.lastTook/5, followerPauseMin) - g.timeSinceLeaving(v.newest); pause > 0 {
			v.pausing = true
			time.AfterFunc(pause, func() {
				w.buffer.mutex.Lock()
				defer w.buffer.mutex.Unlock()
				v.pausing = false
				w.sendAhead()
			})
			return
		}
		node, limit := w.buffer.client.nodes.plan(v.leader)
		if node != g.node {
			// The window must drain before the batches take another way.
			return
		}
		before := v.newest.entry
		f := &flight{appends: w.popBatch()}
		w.stampFlight(f, before.Producer.GetProducerId(), before.Producer.GetProducerEpoch(),
			before.Producer.GetBaseSequence()+v.newest.records)
		f.try.timeout = attemptTimeUntil(f.deadline(), limit)
		f.early = g.post(f.try)
		v.followers, v.newest, v.bytes = append(v.followers, f), f.early, v.bytes+f.try.bytes
	}
}

// takeFollowers is for a window that is closed.
func (w *Writer) takeFollowers() []*flight {
	w.buffer.mutex.Lock()
	defer w.buffer.mutex.Unlock()
	followers := w.window.followers
	w.window.followers = nil
	return followers
}

// awaitEarly returns the result of a follower's attempt. The outcome of a failure is that of the
// batch so far.
func (w *Writer) awaitEarly(f *flight) result {
	ctx, cancel := w.sendingContext(f)
	defer cancel()
	r := f.early.await(ctx)
	if r.failure != nil {
		r.failure = r.failure.with(outcomeOf(r.failure, false, f.try.entry))
	}
	return r
}

// settleFollowers follows an oldest batch whose outcome is unknown. Each follower is committed or
// unknown by its own attempt, up to the first one that was refused.
func (w *Writer) settleFollowers(followers []*flight) {
	for i, f := range followers {
		switch r := w.awaitEarly(f); {
		case r.failure == nil:
			f.sentAt = time.Time{}
			w.commit(f, r.committed)
		case r.failure.outcome == ErrUnknown:
			w.handleFailure(f.appends, r.failure, verdict{})
		default:
			w.recall(followers[i:])
			return
		}
	}
}

// recall returns followers to the head of the queue. They can never commit, because a batch before
// them was refused, and its sequence is not used again in their epoch.
func (w *Writer) recall(followers []*flight) {
	over, cancel := context.WithCancel(context.Background())
	cancel()
	var appends []*Pending
	for _, f := range followers {
		f.early.await(over)
		appends = append(appends, f.appends...)
	}
	w.buffer.mutex.Lock()
	defer w.buffer.mutex.Unlock()
	if w.ended != nil {
		w.fail(appends, w.ended)
	} else {
		w.requeue(appends)
	}
}
