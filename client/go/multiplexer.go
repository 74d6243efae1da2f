package quorum

import (
	"context"
	"maps"
	"slices"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
)

const (
	manyHeartbeat  = 5 * time.Second
	requestAddsMax = 1000
	// The pause of a timer that has nothing to wait for.
	never = 24 * time.Hour
)

type manyStream = duplex[pb.TailManyRequest, pb.TailManyResponse]

// feed is one partition of a multiplexer.
type feed struct {
	at                partitionName
	cursor            *cursor
	to                reader
	untilEnd, staleOK bool
	// Called when the reader has all that a current node has. May be nil.
	onCurrent func()
	// Called once. The failure is nil at the end that the feed has named.
	onEnd func(*Error)

	// Only the multiplexer's goroutine uses the rest.
	lane *lane
	// The name of its tail on the lane's stream; 0 while it has none.
	id uint64
	// Whether its newest tail has brought a message of a node that is current.
	heard     bool
	failures  int
	minOffset int64
}

// lane is one TailMany stream after the other.
type lane struct {
	// Nil while no tail is open.
	stream *manyStream
	// The next stream goes to another node than this one.
	avoid   *manyStream
	open    map[uint64]*feed
	removed []uint64
	// The streams in a row that have brought nothing.
	failures int
	// Whether the stream has brought a message.
	heard bool
	// The ids of the open tails that have not caught up.
	behind map[uint64]bool
	pace   pace
}

// multiplexer reads any number of partitions on one stream. Partitions that stall at its node move
// to a second stream, so that their search for a better node does not disturb the others.
//
// The readers run on the goroutine of run. Any goroutine may call add, offer, remove and catchUpTo.
type multiplexer struct {
	client *Client
	tasks  *mailbox[func()]
	// Nil unless the multiplexer belongs to a member.
	obstacles *obstacles

	streams      streamGroup[pb.TailManyRequest, pb.TailManyResponse]
	first, spare lane
	lastID       uint64
	// The feeds without a tail, each with the time of its next one.
	waiting map[*feed]time.Time
	due     time.Time
}

func newMultiplexer(c *Client) *multiplexer {
	m := &multiplexer{client: c, tasks: newMailbox[func()](), waiting: map[*feed]time.Time{}}
	m.first.open, m.spare.open = map[uint64]*feed{}, map[uint64]*feed{}
	m.first.behind, m.spare.behind = map[uint64]bool{}, map[uint64]bool{}
	m.streams.nodes, m.streams.heartbeat = c.nodes, manyHeartbeat
	m.streams.call = func(
		ctx context.Context, options ...grpc.CallOption,
	) (pb.LogService_TailManyClient, error) {
		return c.log.TailMany(ctx, append(options, withTailCodec)...)
	}
	m.streams.arrivals = make(chan arrival[pb.TailManyRequest, pb.TailManyResponse])
	return m
}

// add opens the feed's tail after the pause.
func (m *multiplexer) add(f *feed, pause time.Duration) {
	m.tasks.post(func() {
		f.lane = &m.first
		m.schedule(f, pause)
	})
}

// offer gives the reader a batch that this process has committed. The cursor may ignore it.
func (m *multiplexer) offer(f *feed, records []byte, at *pb.AppendBatchResponse_Committed) {
	m.tasks.post(func() {
		if f.lane == nil {
			return
		}
		if err := f.cursor.acceptOwn(records, at.GetBaseOffset(), at.GetLeaderEpoch(), f.to); err != nil {
			m.end(f, &Error{Code: codes.Aborted, cause: err})
		}
	})
}

func (m *multiplexer) remove(f *feed) {
	m.tasks.post(func() { m.end(f, &Error{Code: codes.Canceled, cause: ErrClosed}) })
}

// catchUpTo makes the reader reach an offset that is committed. It opens a new tail, so that a
// node checks the reader's position against a recovery at once.
func (m *multiplexer) catchUpTo(f *feed, offset int64) {
	m.tasks.post(func() {
		if f.lane != nil {
			f.minOffset = max(f.minOffset, offset)
			m.schedule(f, 0)
		}
	})
}

// run ends all feeds when the context ends.
func (m *multiplexer) run(ctx context.Context) {
	defer m.streams.goroutines.Wait()
	// A reader may panic. The streams must end before that wait, or the panic would never surface.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timer := time.NewTimer(never)
	defer timer.Stop()
	for ctx.Err() == nil {
		select {
		case <-m.tasks.filled:
			m.runTasks()
		case a := <-m.streams.arrivals:
			m.arrive(a)
		case <-timer.C:
		case <-ctx.Done():
		}
		if now := time.Now(); !now.Before(m.due) {
			m.openDue(ctx, now)
		}
		for _, l := range []*lane{&m.first, &m.spare} {
			l.flushRemovals()
			l.updatePace()
		}
		timer.Reset(time.Until(m.due))
	}
	m.runTasks()
	failure := interrupted(ctx, nil)
	for _, f := range slices.Concat(m.first.feeds(), m.spare.feeds()) {
		m.end(f, failure)
	}
	for f := range m.waiting {
		m.end(f, failure)
	}
}

func (m *multiplexer) runTasks() {
	for _, task := range m.tasks.take() {
		task()
	}
}

// schedule closes the feed's tail, and plans the next one.
func (m *multiplexer) schedule(f *feed, pause time.Duration) {
	f.detach()
	m.waiting[f] = time.Now().Add(pause)
	if m.waiting[f].Before(m.due) {
		m.due = m.waiting[f]
	}
}

func (m *multiplexer) end(f *feed, failure *Error) {
	if f.lane != nil {
		f.detach()
		f.lane = nil
		delete(m.waiting, f)
		m.obstacles.clear(f)
		f.onEnd(failure)
	}
}

func (f *feed) detach() {
	if f.id != 0 {
		delete(f.lane.open, f.id)
		delete(f.lane.behind, f.id)
		f.lane.removed, f.id = append(f.lane.removed, f.id), 0
	}
}

func (m *multiplexer) openDue(ctx context.Context, now time.Time) {
	adds := map[*lane][]*pb.TailManyRequest_Add{}
	m.due = now.Add(never)
	for f, due := range m.waiting {
		// Feeds whose times are close share a request.
		if due.After(now.Add(backoffFirst / 4)) {
			m.due = earlier(m.due, due)
			continue
		}
		delete(m.waiting, f)
		m.lastID++
		f.id, f.heard, f.lane.open[m.lastID] = m.lastID, false, f
		// Its first progress may share a message with many records.
		f.lane.behind[f.id] = true
		add := &pb.TailManyRequest_Add{Id: f.id, Tail: f.request(m.client.clusterID)}
		adds[f.lane] = append(adds[f.lane], add)
	}
	for l, all := range adds {
		if l.stream == nil {
			w := l.avoid.elsewhere()
			l.heard, l.pace.transfer = false, false
			w.pace = l.pace
			l.stream, l.removed = m.streams.open(ctx, w), nil
		}
		for some := range slices.Chunk(all, requestAddsMax) {
			l.stream.requests.post(&pb.TailManyRequest{
				Add: some, Remove: l.removed, ProgressInterval: durationpb.New(manyHeartbeat)})
			l.removed = nil
		}
	}
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func (f *feed) request(clusterID string) *pb.TailRequest {
	r := f.cursor.request()
	r.Topic, r.Partition, r.ClusterId = f.at.topic, &f.at.index, clusterID
	r.StaleOk, r.MinOffset = f.staleOK, unlessZero(f.minOffset)
	if f.untilEnd {
		r.End, r.Linearizable = &pb.TailRequest_UntilHighWatermark{UntilHighWatermark: true}, true
		f.cursor.linearizable = true
	}
	return r
}

func (l *lane) feeds() []*feed { return slices.Collect(maps.Values(l.open)) }

// flushRemovals tells the node of the tails that are closed.
func (l *lane) flushRemovals() {
	switch {
	case l.stream == nil:
	case len(l.open) == 0:
		l.stream.close()
		l.stream = nil
	case len(l.removed) > 0:
		l.stream.requests.post(&pb.TailManyRequest{Remove: l.removed})
	}
	l.removed = nil
}

func (l *lane) updatePace() {
	if l.stream != nil && l.heard {
		l.pace.read(len(l.behind) > 0)
		l.stream.setPace(l.pace)
	}
}

func (m *multiplexer) arrive(a arrival[pb.TailManyRequest, pb.TailManyResponse]) {
	l := &m.first
	if a.from != l.stream {
		l = &m.spare
	}
	if a.from != l.stream {
		return
	}
	if a.failure != nil {
		m.client.logRetry(a.failure.during("tail many"), l.failures)
		l.failures++
		l.pace.note(l.stream.route, a.failure)
		m.abandon(l, a.failure)
		return
	}
	l.failures, l.heard = 0, true
	for _, entry := range a.answer.GetEntries() {
		switch f := l.open[entry.Id]; {
		case f == nil:
		case entry.GetResponse() != nil:
			m.accept(f, entry.GetResponse())
		case entry.GetEnd() == nil:
		case entry.GetEnd().Code != int32(codes.OK):
			m.fail(f, errorOf(status.FromProto(entry.GetEnd())))
		case f.untilEnd:
			m.end(f, nil)
		default:
			m.fail(f, &Error{Code: codes.Unavailable, Message: "the tail ended too early"})
		}
	}
}

func (m *multiplexer) accept(f *feed, message *pb.TailResponse) {
	stall := message.GetProgress().GetStalled()
	if stall == nil {
		f.heard, f.failures = true, 0
		m.obstacles.clear(f)
	} else {
		m.obstacles.note(f, f.at, &Error{Reason: stall.Reason, Message: stall.Metadata["stalled"]})
	}
	if isBehind(message) {
		f.lane.behind[f.id] = true
	} else {
		delete(f.lane.behind, f.id)
	}
	err := f.cursor.accept(message, f.to)
	if err == errDoubted {
		m.schedule(f, 0)
		return
	}
	if err != nil {
		m.end(f, &Error{Code: codes.Aborted, cause: err})
		return
	}
	if f.cursor.next.Offset >= f.minOffset {
		f.minOffset = 0
	}
	if f.onCurrent != nil && message.GetProgress().GetCaughtUp() && stall == nil {
		f.onCurrent()
	}
}

// fail handles the error of one tail.
func (m *multiplexer) fail(f *feed, failure *Error) {
	from := f.lane
	if !m.retry(f, failure) {
		return
	}
	m.client.logRetry(failure.during("tail "+f.at.String()), f.failures-1)
	switch {
	case failure.Metadata["stalled"] == "":
	case from == &m.first:
		f.lane, m.spare.avoid = &m.spare, m.first.stream
	default:
		m.abandon(from, failure)
	}
}

// abandon lets the lane's next stream go to another node. Feeds that have recovered on the spare
// lane return to the first one.
func (m *multiplexer) abandon(l *lane, failure *Error) {
	l.stream.close()
	l.stream, l.avoid = nil, l.stream
	for _, f := range l.feeds() {
		if m.retry(f, failure) && f.heard {
			f.lane = &m.first
		}
	}
}

// retry ends the feed unless a new tail may recover from the failure.
func (m *multiplexer) retry(f *feed, failure *Error) bool {
	if !f.cursor.mayRetry(m.client, failure, f.heard) {
		m.end(f, failure)
		return false
	}
	if failure.Reason == "RECORDS_LOST" {
		// The recovered log may be too short for it.
		f.minOffset = 0
	}
	m.obstacles.note(f, f.at, failure)
	m.schedule(f, backoffAfter(f.failures, failure))
	f.failures++
	return true
}
