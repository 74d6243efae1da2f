package quorum

// A member's side of the Lead stream: joins, heartbeats and the lease. member_shards.go has its
// partitions. One goroutine owns all state, and never waits for a node or for the user's function.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/codes"
)

const (
	// Counts until a coordinator has named the topic's own.
	leadTimeoutDefault = 10 * time.Second
	formerStreamsMax   = 8
)

var errLeaseOver = fmt.Errorf("%w, because its lease expired", ErrLost)

var errGoexit = errors.New("a callback exited without returning (runtime.Goexit)")

type leadStream = duplex[pb.LeadRequest, pb.LeadResponse]

type heartbeat struct {
	number uint64
	sent   time.Time
}

type member struct {
	client   *Client
	topic    string
	options  LeadOptions
	work     func(context.Context, *Shard) error
	instance uint64
	// Has the values of the caller's context, and never ends.
	values context.Context
	// The messages of the shards and the tables.
	events    *mailbox[func()]
	obstacles *obstacles

	streams streamGroup[pb.LeadRequest, pb.LeadResponse]
	// The newest stream. It has ended if broken is set.
	stream *leadStream
	broken *Error
	joined bool
	// Silent streams. They stay open until `joined`, because a close counts as the member's end.
	former   []*leadStream
	failures int
	joinAt   time.Time
	// Joins have no_forward until then; see join.
	noForwardUntil time.Time
	// Whether the newest join has it.
	noForward bool
	// Whether a coordinator has ever accepted the member.
	worked bool

	topicID           uint64
	timeout, interval time.Duration
	heartbeatAt       time.Time
	lastHeartbeat     uint64
	unanswered        []heartbeat
	leaseEnd          atomic.Pointer[time.Time]
	// Closed while the member has a lease.
	leased    chan struct{}
	hasLease  bool
	leaving   bool
	stopCause error
	// Whether it leaves because a function hangs.
	hung bool
	// The result of Lead.
	err error

	slots map[uint32]*slot
	// The partitions that have failed.
	restartBackoffs map[uint32]restartBackoff
	tables          *multiplexer
	budget          *semaphore.Weighted
	shards          sync.WaitGroup
	// The partitions for the next `ready`, and the shards for the next `release`.
	ready    []uint32
	finished []*Shard
}

func newMember(
	ctx context.Context, c *Client, topic string, options LeadOptions,
	work func(context.Context, *Shard) error,
) *member {
	m := &member{client: c, topic: topic, options: options, work: work, instance: rand.Uint64() | 1,
		values: context.WithoutCancel(ctx), events: newMailbox[func()](),
		topicID: options.Producer.TopicID, timeout: leadTimeoutDefault, leased: make(chan struct{}),
		slots: map[uint32]*slot{}, restartBackoffs: map[uint32]restartBackoff{},
		tables: newMultiplexer(c), budget: semaphore.NewWeighted(int64(options.Producer.BufferBytes))}
	m.obstacles = newObstacles()
	m.tables.obstacles = m.obstacles
	m.streams.call, m.streams.nodes = c.lead.Lead, c.nodes
	m.streams.arrivals = make(chan arrival[pb.LeadRequest, pb.LeadResponse])
	m.leaseEnd.Store(&time.Time{})
	return m
}

// successor joins again as the same instance, which the coordinator may still remember.
func (m *member) successor() *member {
	next := newMember(m.values, m.client, m.topic, m.options, m.work)
	next.instance, next.topicID, next.timeout = m.instance, m.topicID, m.timeout
	next.worked, next.restartBackoffs = m.worked, m.restartBackoffs
	return next
}

func (m *member) run(ctx context.Context) error {
	if ctx.Err() != nil {
		return nil
	}
	life, end := m.client.bind(m.values)
	// A panic of the option Table passes through here, and the caller may recover from it.
	defer end()
	defer m.loseAll(ErrLost)
	var reading sync.WaitGroup
	reading.Go(func() {
		defer m.events.post(func() {
			if life.Err() == nil {
				m.stop(&Error{Code: codes.Aborted, cause: errGoexit})
			}
		})
		m.tables.run(life)
	})
	reading.Go(func() { m.warnWhileBlocked(life) })
	timer := time.NewTimer(0)
	defer timer.Stop()
	for cancelled := ctx.Done(); m.stopCause == nil; {
		select {
		case a := <-m.streams.arrivals:
			// A late `alive` must not hide that the lease has had a gap.
			m.checkLease(time.Now())
			m.arrive(a)
		case <-m.events.filled:
			for _, event := range m.events.take() {
				event()
			}
		case <-cancelled:
			cancelled = nil
			m.leave(nil)
		case <-life.Done():
			m.stop(interrupted(life, nil))
		case <-timer.C:
		}
		timer.Reset(time.Until(m.act(life, time.Now())))
	}
	m.loseAll(m.stopCause)
	m.obstacles.clear(m)
	m.noteUnowned(nil)
	m.shards.Wait()
	end()
	m.streams.goroutines.Wait()
	reading.Wait()
	return m.err
}

// act does what is due, and returns the time of its next call.
func (m *member) act(life context.Context, now time.Time) time.Time {
	m.checkLease(now)
	if m.stopCause != nil {
		return now
	}
	if !now.Before(m.joinAt) {
		m.join(life, now)
	}
	next := m.joinAt
	if m.joined {
		if !now.Before(m.heartbeatAt) {
			m.sendHeartbeat(now)
			m.dropUnused(now)
		}
		m.report()
		next = earlier(next, m.heartbeatAt)
	} else if m.leaving && (!m.hasLease || len(m.claims()) == 0) {
		m.stopCause = ErrLost
	}
	if m.hasLease {
		next = earlier(next, *m.leaseEnd.Load())
	}
	return next
}

// join opens the next stream. After a silent one, some node may be cut off from its peers. That
// node answers probes, but would hold the join while the lease runs out. With no_forward it refuses
// at once, and only a node that names a leader gets to relay the join.
func (m *member) join(life context.Context, now time.Time) {
	m.noteUnowned(nil)
	if m.broken == nil {
		m.obstacles.note(m, partitionName{}, errNoCoordinator)
	}
	if m.stream != nil && m.broken == nil {
		m.noForwardUntil = now.Add(m.timeout / 3)
		late := &Error{Code: codes.Unavailable, Message: "the coordinator is unreachable"}
		m.client.logRetry(m.describe(late), max(m.failures, failuresBeforeWarning-1))
		if m.former = append(m.former, m.stream); len(m.former) > formerStreamsMax {
			m.former[0].close()
			m.former = m.former[1:]
		}
	}
	w := m.stream.elsewhere()
	relays := m.isRedirect(m.broken)
	if relays {
		_, node := m.stream.taken()
		w = routeOptions{prefer: node}
	}
	m.noForward = !relays && now.Before(m.noForwardUntil)
	var stream *leadStream
	w.onSilent = func() {
		m.events.post(func() {
			if m.stream == stream {
				m.joinAt = time.Now()
			}
		})
	}
	stream = m.streams.open(life, w)
	m.stream, m.broken = stream, nil
	// A coordinator may need long for many claims, so each silent stream gets more time.
	m.joined, m.joinAt = false, now.Add(m.timeout/3*time.Duration(max(1, len(m.former)-1)))
	m.send(&pb.LeadRequest{Kind: &pb.LeadRequest_Join_{Join: &pb.LeadRequest_Join{
		Topic: m.topic, TopicId: unlessZero(m.topicID), Name: m.options.Group,
		Member: m.options.Member, Instance: m.instance, Address: m.options.Address,
		Claims: m.claims(), ClusterId: m.client.clusterID, NoForward: m.noForward}}})
}

// isRedirect reports whether the failure, which may be nil, shows that its node can relay a join.
func (m *member) isRedirect(failure *Error) bool {
	return m.noForward && failure != nil && failure.Reason == "NOT_LEADER"
}

func (m *member) send(request *pb.LeadRequest) { m.stream.requests.post(request) }

func (m *member) sendHeartbeat(now time.Time) {
	m.obstacles.note(m, partitionName{}, errNoCoordinator)
	m.lastHeartbeat++
	m.stream.expect(0)
	m.unanswered = append(m.unanswered, heartbeat{m.lastHeartbeat, now})
	m.heartbeatAt = now.Add(m.interval)
	m.send(&pb.LeadRequest{Kind: &pb.LeadRequest_Heartbeat_{
		Heartbeat: &pb.LeadRequest_Heartbeat{Number: m.lastHeartbeat}}})
}

// checkLease ends the shards when the lease is over. They stay claimed until their release, so
// that a new coordinator can grant them without waiting for its first timeout.
func (m *member) checkLease(now time.Time) {
	if m.hasLease && !now.Before(*m.leaseEnd.Load()) {
		m.hasLease, m.leased = false, make(chan struct{})
		m.loseAll(errLeaseOver)
	}
}

// leave begins a warm end. The error may be nil.
func (m *member) leave(err error) {
	m.err = cmp.Or(m.err, err)
	if m.joined && !m.leaving {
		m.sendLeave()
	}
	m.leaving = true
}

func (m *member) sendLeave() {
	m.send(&pb.LeadRequest{Kind: &pb.LeadRequest_Leave_{Leave: &pb.LeadRequest_Leave{}}})
}

// stop ends the member at once.
func (m *member) stop(failure *Error) {
	m.stopCause = m.describe(failure)
	m.err = cmp.Or(m.err, m.stopCause)
}

func (m *member) describe(failure *Error) *Error { return failure.during("lead " + m.topic) }

func (m *member) arrive(a arrival[pb.LeadRequest, pb.LeadResponse]) {
	switch {
	case a.failure != nil && a.failure.Reason == "MEMBER_REPLACED":
		m.stop(a.failure)
	case a.from != m.stream:
		// The claims of the newest join do not know what a former stream brings after it.
	case a.failure != nil:
		m.fail(a.failure)
	default:
		switch kind := a.answer.Kind.(type) {
		case *pb.LeadResponse_Joined_:
			m.onJoined(kind.Joined)
		case *pb.LeadResponse_Alive_:
			m.onAlive(kind.Alive.Number)
			m.noteUnowned(kind.Alive.Unowned)
		case *pb.LeadResponse_Standby_:
			m.onStandby(kind.Standby)
		case *pb.LeadResponse_Grant_:
			for _, grant := range kind.Grant.Partitions {
				m.onGrant(grant)
			}
		case *pb.LeadResponse_Revoke_:
			m.onRevoke(kind.Revoke.Partitions)
		case *pb.LeadResponse_Lost_:
			m.onLost(kind.Lost.Partitions)
		}
	}
}

func (m *member) fail(failure *Error) {
	switch {
	case failure.cause == io.EOF && m.joined && m.leaving:
		m.stopCause = ErrRevoked
	case m.isRedirect(failure):
		m.joined, m.broken, m.joinAt = false, failure, time.Now()
	case m.client.retryable(failure) || renewable(failure, m.failures == 0, m.worked):
		m.client.logRetry(m.describe(failure), m.failures)
		m.obstacles.note(m, partitionName{}, failure)
		if m.joined && failure.Reason == "MEMBER_EXPIRED" {
			// The join of a former stream may have come last. That stream is closed, so the grace runs.
			m.failures = 0
		}
		m.joined, m.broken = false, failure
		m.joinAt = time.Now().Add(min(backoffAfter(m.failures, failure), m.timeout/20))
		m.failures++
	default:
		m.stop(failure)
	}
}

func (m *member) onJoined(joined *pb.LeadResponse_Joined) {
	m.timeout, m.interval = joined.Timeout.AsDuration(), joined.HeartbeatInterval.AsDuration()
	if m.timeout <= 0 || m.interval <= 0 {
		m.stop(&Error{Code: codes.Unknown, Message: "malformed join response: no timeouts"})
		return
	}
	for _, stream := range m.former {
		stream.close()
	}
	now := time.Now()
	m.joined, m.former, m.unanswered, m.topicID = true, nil, nil, joined.GetTopicId()
	m.noForward, m.noForwardUntil = false, time.Time{}
	m.worked, m.heartbeatAt, m.joinAt = true, now, now.Add(m.timeout/3)
	m.keepOnly(joined.Claims)
	if m.leaving {
		m.sendLeave()
	}
}

func (m *member) onAlive(number uint64) {
	i := slices.IndexFunc(m.unanswered, func(h heartbeat) bool { return h.number == number })
	if i < 0 {
		return
	}
	now, end := time.Now(), m.unanswered[i].sent.Add(m.timeout/10*9)
	m.unanswered, m.failures, m.joinAt = m.unanswered[i+1:], 0, now.Add(m.timeout/3)
	m.leaseEnd.Store(&end)
	m.obstacles.clear(m)
	if !m.hasLease && now.Before(end) {
		m.hasLease = true
		close(m.leased)
	}
}
