package quorum

// A member retries forever, so only its log can tell an operator that it makes no progress.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

const (
	// An election takes less, and deserves no warning.
	obstacleAgeMin        = 5 * time.Second
	obstacleCheckInterval = 2 * time.Second
)

var (
	errNoCoordinator = errors.New("the group's coordinator does not answer")
	errUnowned       = errors.New("the partition stays unowned")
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
	if o == nil {
		return
	}
	o.mutex.Lock()
	defer o.mutex.Unlock()
	since := time.Now()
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
		m.client.logger().Warn(blockedWarning, append(attributes,
			"for", time.Since(shown.since).Round(time.Second), "cause", shown.cause)...)
		pause = warningInterval
	}
}

// noteUnowned takes the coordinator's newest word, because a refused grant reaches no member. Nil
// ends the obstacle.
func (m *member) noteUnowned(unowned *pb.LeadResponse_Unowned) {
	if unowned == nil {
		m.obstacles.clear(errUnowned)
		return
	}
	cause := errUnowned
	if unowned.Reason != "" {
		cause = fmt.Errorf("%w: %s", errUnowned, unowned.Reason)
	}
	m.obstacles.mutex.Lock()
	defer m.obstacles.mutex.Unlock()
	m.obstacles.present[errUnowned] = obstacle{time.Now().Add(-unowned.Duration.AsDuration()),
		partitionName{m.topic, unowned.GetPartition()}, cause}
}
