package quorum

// A member retries forever, so only its log can tell an operator that it makes no progress.

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// An election takes less, and deserves no warning.
	obstacleAgeMin        = 5 * time.Second
	obstacleCheckInterval = 2 * time.Second
	unownedCheckInterval  = 5 * time.Second
	// The members of a large group together ask their coordinator only once in this time.
	unownedCheckShare = 250 * time.Millisecond
)

var (
	errNoCoordinator = errors.New("the group's coordinator does not answer")
	errNoLeader      = errors.New("no leader of the partition answers")
	errUnowned       = errors.New("the partition stays unowned; a grant needs a leader with a " +
		"majority and with room on its disk")
)

// obstacles has what a member is waiting for. Any goroutine may use it. A nil pointer ignores note
// and clear.
type obstacles struct {
	mutex sync.Mutex
	// The key is the part of the member that waits.
	present map[any]obstacle
}

type obstacle struct {
	since time.Time
	// Zero if the whole member waits.
	at    partitionName
	cause error
}

func newObstacles() *obstacles { return &obstacles{present: map[any]obstacle{}} }

// note changes only the cause if the waiter has an obstacle already.
func (o *obstacles) note(waiter any, at partitionName, cause error) {
	o.noteSince(waiter, at, cause, time.Now())
}

func (o *obstacles) noteSince(waiter any, at partitionName, cause error, since time.Time) {
	if o == nil {
		return
	}
	o.mutex.Lock()
	defer o.mutex.Unlock()
	if earlier, found := o.present[waiter]; found {
		since = earlier.since
	}
	o.present[waiter] = obstacle{since, at, cause}
}

func (o *obstacles) clear(waiter any) {
	if o == nil {
		return
	}
	o.mutex.Lock()
	defer o.mutex.Unlock()
	delete(o.present, waiter)
}

// lasting returns the obstacles that deserve a warning, the oldest first.
func (o *obstacles) lasting() []obstacle {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	old := slices.DeleteFunc(slices.Collect(maps.Values(o.present)),
		func(b obstacle) bool { return time.Since(b.since) < obstacleAgeMin })
	slices.SortFunc(old, func(a, b obstacle) int {
		return cmp.Or(a.since.Compare(b.since), cmp.Compare(a.at.index, b.at.index))
	})
	return old
}

// warnWhileBlocked runs until the context ends.
func (m *member) warnWhileBlocked(ctx context.Context) {
	for pause := obstacleCheckInterval; sleep(ctx, pause); {
		lasting := m.obstacles.lasting()
		if pause = obstacleCheckInterval; len(lasting) == 0 {
			continue
		}
		shown, attributes := lasting[0], []any{"topic", m.topic}
		if i := slices.IndexFunc(lasting, func(b obstacle) bool { return b.at.topic != "" }); i >= 0 {
			shown = lasting[i]
			attributes = append(attributes, "partition", shown.at.String())
		}
		m.client.logger().Warn("quorum: a member is blocked, and keeps waiting", append(attributes,
			"for", time.Since(shown.since).Round(time.Second), "cause", shown.cause)...)
		pause = warningInterval
	}
}

// watchUnowned asks the coordinator, because a refused grant reaches no member.
func (m *member) watchUnowned(ctx context.Context) {
	const waiter = "unowned"
	defer m.obstacles.clear(waiter)
	var before []uint32
	for pause := unownedCheckInterval; sleep(ctx, pause); {
		var owners Owners
		if m.lacksPartitions.Load() {
			var err error
			owners, err = m.client.Owners(ctx, m.topic, m.options.Group)
			if errors.Is(err, ErrAccessDenied) {
				return
			}
		}
		if i := slices.IndexFunc(owners.Unowned, func(index uint32) bool {
			_, found := slices.BinarySearch(before, index)
			return found
		}); i >= 0 {
			at := partitionName{m.topic, owners.Unowned[i]}
			m.obstacles.noteSince(waiter, at, errUnowned, time.Now().Add(-pause))
		} else {
			m.obstacles.clear(waiter)
		}
		before = owners.Unowned
		pause = max(unownedCheckInterval, unownedCheckShare*time.Duration(len(owners.Members)))
	}
}
