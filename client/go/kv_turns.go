package quorum

// Decides when a waiter tries to acquire a lock (docs/client-contract.md, "Taking turns").
//
// A lock is one key, so its waiters cannot see each other, and the last holder would win each race.
// So clients take turns in rounds. Once a client's round is over, its next call rests until the key
// has stayed absent for a while. That happens only when all other waiters have had their turn, and
// rest or yield. Those that rest see this gap, and begin the next round. No rule here affects
// exclusion.

import (
	"bytes"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"sync"
	"time"
)

const (
	roundTime = 1500 * time.Millisecond
	// A rest takes a twentieth of the time of a client that has no rival.
	loneRoundTime = 3 * time.Second
	restTime      = 150 * time.Millisecond
	// Shorter than a rest, so that the waiters that lose the next race have seen the gap too.
	gapTime = 120 * time.Millisecond
	// So many holders end a round early. They also end a rest, because clients that never rest may
	// leave no gap.
	holdersMax     = 64
	yieldMin       = 40 * time.Millisecond
	jitterFirst    = 10 * time.Millisecond
	jitterStepsMax = 4
	// A call with less time left neither rests nor yields, so that it gets a free lock.
	hurryTime = 500 * time.Millisecond
)

type lockName struct {
	topic, key string
	// It is -1 if the key decides.
	partition int64
}

// lockLines has the lines of a client. Its mutex guards their fields too.
type lockLines struct {
	sync.Mutex
	byName map[lockName]*lockLine
}

// lockLine is shared by a client's calls for one lock. It outlives the last by loneRoundTime.
type lockLine struct {
	// Has a value while a waiter asks the cluster. The others block on it, in their order.
	front  chan struct{}
	calls  int
	expiry *time.Timer

	roundEnd     time.Time
	roundHolders int
	// When the client has last acquired or released the lock.
	usedAt time.Time
	// The head start of the others, if the last turn had a rival.
	yield time.Duration
}

func (l *lockLine) beginRound(length time.Duration) {
	l.roundEnd, l.roundHolders = time.Now().Add(length), 0
}

func (l *lockLine) isRoundOver() bool {
	return time.Now().After(l.roundEnd) || l.roundHolders >= holdersMax
}

// lockTurn is the place of one call in its line.
type lockTurn struct {
	kv    *KV
	key   string
	lines *lockLines
	line  *lockLine

	began, wokeAt, acquiredAt time.Time
	isFront, resting, rested  bool
	// The holders that the call has seen, and its attempts that have met one.
	holders, conflicts int
	lastHolder         []byte
}

func (kv *KV) newTurn(key string) *lockTurn {
	lines, name := &kv.client.lockLines, lockName{kv.topic, key, -1}
	if kv.options.Partition != nil {
		name.partition = int64(*kv.options.Partition)
	}
	lines.Lock()
	defer lines.Unlock()
	line := lines.byName[name]
	if line == nil {
		line = &lockLine{front: make(chan struct{}, 1), roundEnd: time.Now().Add(roundTime)}
		line.expiry = time.AfterFunc(loneRoundTime, func() {
			lines.Lock()
			defer lines.Unlock()
			if line.calls == 0 && lines.byName[name] == line {
				delete(lines.byName, name)
			}
		})
		lines.byName[name] = line
	}
	line.calls++
	return &lockTurn{kv: kv, key: key, lines: lines, line: line, began: time.Now(),
		resting: line.isRoundOver()}
}

// standBack precedes the first attempt, which reports any error.
func (t *lockTurn) standBack(ctx context.Context) {
	if len(t.line.front) == 0 && t.dueSince(ctx).IsZero() || !t.reachFront(ctx) {
		return
	}
	if usedAt := t.dueSince(ctx); !usedAt.IsZero() {
		_ = t.watch(ctx, usedAt)
	}
}

// dueSince returns the time of the client's last use, unless the pause after it is over.
func (t *lockTurn) dueSince(ctx context.Context) time.Time {
	pause := t.pause(ctx)
	t.lines.Lock()
	defer t.lines.Unlock()
	if time.Since(t.line.usedAt) >= pause {
		return time.Time{}
	}
	return t.line.usedAt
}

// awaitChance follows a conflict.
func (t *lockTurn) awaitChance(ctx context.Context) *Error {
	t.conflicts++
	if !t.reachFront(ctx) {
		return interrupted(ctx, nil)
	}
	if t.conflicts > jitterStepsMax && time.Since(t.wokeAt) > restTime {
		// The attempt was slow, so a crowd of waiters may be overloading the cluster.
		sleep(ctx, rand.N(backoffMax))
	}
	defer func() { t.wokeAt = time.Now() }()
	return t.watch(ctx, time.Time{})
}

func (t *lockTurn) reachFront(ctx context.Context) bool {
	if !t.isFront && ctx.Err() == nil {
		select {
		case t.line.front <- struct{}{}:
			t.lines.Lock()
			defer t.lines.Unlock()
			t.isFront, t.resting = true, t.line.isRoundOver()
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// watch returns once the key has stayed absent for the pause. Unless absentAt is zero, the key
// counts as absent since then, so that a slow watch cannot delay a free lock.
func (t *lockTurn) watch(ctx context.Context, absentAt time.Time) (failure *Error) {
	watching, wake := context.WithCancel(ctx)
	defer wake()
	timer := time.AfterFunc(math.MaxInt64, wake)
	defer timer.Stop()
	if !absentAt.IsZero() {
		timer.Reset(t.pause(ctx) - time.Since(absentAt))
	}
	for changes, err := range t.kv.WatchKey(watching, t.key) {
		if errors.As(err, &failure) {
			break
		}
		switch entry, taken := changes.Rows[t.key]; {
		case taken:
			timer.Stop()
			t.noteAbsence(absentAt)
			absentAt = time.Time{}
			if !bytes.Equal(entry.Value, t.lastHolder) {
				t.holders, t.lastHolder = t.holders+1, entry.Value
			}
		case absentAt.IsZero():
			absentAt = time.Now()
			timer.Reset(t.pause(ctx))
		}
	}
	if watching.Err() == nil || ctx.Err() != nil {
		return failure
	}
	t.noteAbsence(absentAt)
	return nil
}

func (t *lockTurn) hasRival() bool { return t.holders+t.conflicts > 0 }

// pause returns the time for which the key must be absent before the next attempt.
func (t *lockTurn) pause(ctx context.Context) (pause time.Duration) {
	if deadline, limited := ctx.Deadline(); limited && time.Until(deadline) < hurryTime {
		return 0
	}
	if t.resting && t.holders < holdersMax {
		pause = restTime
	}
	if t.hasRival() {
		// All waiters see a deletion at the same moment.
		return pause + rand.N(jitterFirst*time.Duration(min(max(t.conflicts, 1), jitterStepsMax)))
	}
	t.lines.Lock()
	defer t.lines.Unlock()
	return pause + t.line.yield
}

// noteAbsence begins a round if the absence was a gap.
func (t *lockTurn) noteAbsence(since time.Time) {
	if t.resting && !since.IsZero() && time.Since(since) >= gapTime {
		t.lines.Lock()
		defer t.lines.Unlock()
		t.resting, t.rested, t.holders = false, true, min(t.holders, 1)
		t.line.beginRound(roundTime)
	}
}

// endWait lets the client's next waiter ask the cluster.
func (t *lockTurn) endWait(acquired bool) {
	t.lines.Lock()
	defer t.lines.Unlock()
	if now := time.Now(); acquired {
		if !t.hasRival() && t.rested {
			t.line.beginRound(loneRoundTime)
		} else if !t.isFront && t.began.Sub(t.line.usedAt) >= gapTime {
			t.line.beginRound(roundTime)
		}
		t.acquiredAt, t.line.usedAt, t.line.yield = now, now, 0
	}
	if t.isFront {
		t.line.roundHolders += t.holders
		<-t.line.front
	}
}

// end follows the release.
func (t *lockTurn) end() {
	t.lines.Lock()
	defer t.lines.Unlock()
	if !t.acquiredAt.IsZero() {
		if t.line.usedAt = time.Now(); t.hasRival() {
			t.line.yield = min(max(time.Since(t.acquiredAt), yieldMin), restTime)
		}
	}
	t.line.calls--
	t.line.expiry.Reset(loneRoundTime)
}
