package quorum

// A consumer's side of its streams: requests, reconnects and the lease. One goroutine owns all
// state, and never waits for a node or for a handler.

import (
	"cmp"
	"context"
	"io"
	"slices"
	"sync"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
)

const (
	consumeHeartbeatMax = time.Second
	consumeSilenceMax   = 3 * time.Second
)

// consumer is one call of Consume.
type consumer struct {
	client       *Client
	topic, group string
	options      ConsumeOptions
	handle       func(context.Context, Batch) error
	// Has the values of the caller's context, and never ends.
	values context.Context
	// The group's lead.timeout.ms.
	timeout time.Duration

	streams streamGroup[pb.ConsumeRequest, pb.ConsumeResponse]
	// The newest stream. It has ended if reopenAt is set.
	stream   *duplex[pb.ConsumeRequest, pb.ConsumeResponse]
	reopenAt time.Time
	// Gets a value when the pool finds its node silent.
	nodeSilent chan struct{}
	// Silent streams. They stay open until the next lease, because a close starts the member's grace.
	former []*duplex[pb.ConsumeRequest, pb.ConsumeResponse]
	// When it was opened, or has last brought a response.
	heardAt time.Time
	// Whether it has brought a response, and a lease.
	heard, leased bool
	// The ends of streams since the last lease, and the last of them.
	failures    int
	lastFailure *Error
	pace        pace
	// The start, the last lease, or the last warning that the member is blocked.
	quietSince time.Time
	// Whether any stream has brought a response.
	worked      bool
	resumeToken string
	// The content of the next request; nil if it has none.
	outgoing *pb.ConsumeRequest
	leaving  bool

	// The last numbered request, and those of the stream without a lease.
	heartbeat  heartbeat
	unanswered []heartbeat
	// Zero without a lease.
	leaseEnd time.Time

	// All three go by partition. The grant of a running handler may be a lost one.
	grants, handling map[uint32]*grant
	handlerErrors    map[uint32]error
	handlers         sync.WaitGroup
	results          *mailbox[handlerResult]
	// With UntilEnd, the first problem.
	firstProblem *Error
}

func (k *consumer) run(ctx context.Context) error {
	k.values = context.WithoutCancel(ctx)
	life, end := k.client.bind(k.values)
	k.streams.nodes = k.client.nodes
	k.streams.call = func(
		ctx context.Context, options ...grpc.CallOption,
	) (pb.LogService_ConsumeClient, error) {
		return k.client.log.Consume(ctx, append(options, withTailCodec)...)
	}
	k.streams.arrivals = make(chan arrival[pb.ConsumeRequest, pb.ConsumeResponse])
	defer k.handlers.Wait()
	defer k.streams.goroutines.Wait()
	defer end()
	var cause error = ErrLost
	defer func() {
		for _, g := range k.grants {
			g.lose(cause)
		}
	}()
	if failure := k.follow(ctx, life); failure != nil {
		if cause = k.describe(k.topic, failure); k.firstProblem != nil {
			k.logProblem(k.firstProblem)
		}
		return cause
	}
	if k.firstProblem != nil {
		return k.firstProblem
	}
	return nil
}

func (k *consumer) describe(input string, failure *Error) *Error {
	return failure.during("consume " + input + " in group " + k.group)
}

// follow opens one stream after the other, until the member has left or cannot go on.
func (k *consumer) follow(ctx, life context.Context) *Error {
	starting, release := k.client.limit(ctx)
	defer release()
	k.reopenAt, k.quietSince = time.Now(), time.Now()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for cancelled := ctx.Done(); ; {
		var a arrival[pb.ConsumeRequest, pb.ConsumeResponse]
		moves := false
		select {
		case a = <-k.streams.arrivals:
		case <-k.nodeSilent:
			moves = !k.pace.stays()
		case <-k.results.filled:
		case <-cancelled:
			cancelled = nil
		case <-life.Done():
		case <-timer.C:
		}
		now := time.Now()
		// A late lease must not hide a gap.
		k.checkLease(now)
		// The node must learn of a stop before the failures that this causes.
		if ctx.Err() != nil && !k.leaving {
			k.leaving, k.request().Leave = true, true
			k.advanceAll()
		}
		for _, result := range k.results.take() {
			k.finish(result)
		}
		switch isCurrent := a.from == k.stream && k.reopenAt.IsZero(); {
		case life.Err() != nil:
			return interrupted(life, nil)
		case !isCurrent:
		case a.failure == nil:
			k.accept(a.answer, now)
		case a.failure.cause == io.EOF && (k.leaving || k.options.UntilEnd):
			return nil
		case k.client.retryable(a.failure) || renewable(a.failure, k.failures == 0, k.worked):
			k.stream.close()
			k.drop(a.failure, k.failures)
		default:
			return a.failure.needing("LogService.Consume")
		}
		switch {
		case k.leaving && (k.leaseEnd.IsZero() || !k.reopenAt.IsZero() && len(k.grants) == 0):
			return nil
		case !k.worked && starting.Err() != nil && ctx.Err() == nil:
			return interrupted(starting, k.lastFailure)
		}
		timer.Reset(time.Until(k.act(life, now, moves)))
	}
}

// act does what is due, and returns the time of its next call. A move leaves a silent node.
func (k *consumer) act(life context.Context, now time.Time, moves bool) (next time.Time) {
	if k.reopenAt.IsZero() && (moves || !now.Before(k.silentAt())) {
		silence := &Error{Code: codes.Unavailable, Message: errLate.Error()}
		if moves {
			k.pace.moves, silence.Message = k.pace.moves+1, errSilent.Error()
		} else if k.heard {
			k.pace.expiries++
		}
		k.former = append(k.former, k.stream)
		if k.resumeToken == "" {
			// Its node could still join as another instance.
			k.closeFormer(0)
		}
		k.closeFormer(formerStreamsMax)
		k.drop(silence, max(k.failures, failuresBeforeWarning-1))
	}
	if !k.reopenAt.IsZero() && !now.Before(k.reopenAt) {
		k.open(life, now)
	}
	if next = k.reopenAt; next.IsZero() {
		interval := min(k.timeout/10, consumeHeartbeatMax)
		if now.Sub(k.heartbeat.sent) >= interval {
			k.heartbeat = heartbeat{k.heartbeat.number + 1, now}
			k.unanswered, k.request().Number = append(k.unanswered, k.heartbeat), k.heartbeat.number
			k.stream.expect(0)
		}
		if k.outgoing != nil {
			k.outgoing.Leased = k.leased
			k.stream.requests.post(k.outgoing)
			k.outgoing = nil
		}
		next = earlier(k.heartbeat.sent.Add(interval), k.silentAt())
	}
	return earlier(next, cmp.Or(k.leaseEnd, next))
}

// silentAt is later after streams that have answered and then fallen silent, because a large batch
// may need long on a slow link. After two moves, even a first response may wait behind one.
func (k *consumer) silentAt() time.Time {
	patience := min(k.timeout/3, consumeSilenceMax)
	if k.pace.stays() {
		patience = transferTimeout
	} else if k.heard {
		patience = k.pace.limit(patience)
	}
	return k.heardAt.Add(patience)
}

func (k *consumer) request() *pb.ConsumeRequest {
	if k.outgoing == nil {
		k.outgoing = &pb.ConsumeRequest{}
	}
	return k.outgoing
}

// open replaces the outgoing request, because the grants have all its answers.
func (k *consumer) open(life context.Context, now time.Time) {
	w, silences := k.stream.elsewhere(), newMailbox[struct{}]()
	w.onSilent, k.nodeSilent = func() { silences.post(struct{}{}) }, silences.filled
	k.stream, k.reopenAt, k.heardAt = k.streams.open(life, w), time.Time{}, now
	k.heard, k.leased, k.unanswered, k.heartbeat.sent = false, false, nil, time.Time{}
	k.outgoing = k.opening()
	k.outgoing.ResumeToken, k.outgoing.Leave = k.resumeToken, k.leaving
	for _, g := range k.grants {
		g.repeatIn(k.outgoing)
	}
}

func (k *consumer) closeFormer(kept int) {
	for ; len(k.former) > kept; k.former = k.former[1:] {
		k.former[0].close()
	}
}

// drop plans the next stream.
func (k *consumer) drop(failure *Error, loggedFailures int) {
	k.pace.note(k.stream.route, failure)
	k.client.logRetry(k.describe(k.topic, failure), loggedFailures)
	if time.Since(k.quietSince) >= warningInterval {
		k.quietSince = time.Now()
		k.client.logger().Warn(blockedWarning, "cause", k.describe(k.topic, failure))
	}
	k.reopenAt = time.Now().Add(min(backoffAfter(k.failures, failure), k.timeout/20))
	k.failures, k.lastFailure = k.failures+1, failure
}

// accept applies the fields in the order that the schema demands.
func (k *consumer) accept(answer *pb.ConsumeResponse, now time.Time) {
	k.heardAt, k.heard, k.worked = now, true, true
	if timeout := answer.Timeout.AsDuration(); timeout > 0 {
		k.timeout = timeout
	}
	k.resumeToken = cmp.Or(answer.ResumeToken, k.resumeToken)
	for _, text := range answer.Warnings {
		k.client.logger().Warn("quorum: "+text, "topic", k.topic, "group", k.group)
	}
	for _, problem := range answer.Problems {
		k.report(problem)
	}
	// A log or OnError may have blocked.
	now = time.Now()
	k.checkLease(now)
	for _, lost := range answer.Lost {
		if g := k.grants[lost.GetPartition()]; g != nil && g.token == lost.GetToken() {
			g.lose(ErrLost)
			delete(k.grants, g.partition)
		}
	}
	for _, revoked := range answer.Revoked {
		g := k.grantOf(revoked.GetPartition(), revoked.GetToken())
		g.close()
		k.advance(g)
	}
	if answer.Lease != nil {
		if k.leased && len(answer.Batches) == 0 {
			k.pace = pace{}
		}
		k.renew(answer.Lease, now)
	}
	for _, batch := range answer.Batches {
		if g := k.grantOf(batch.GetPartition(), batch.GetToken()); !g.givenUp() {
			g.unanswered = append(g.unanswered, batch)
			k.advance(g)
		}
	}
}

func (k *consumer) renew(lease *pb.ConsumeResponse_Lease, now time.Time) {
	i := slices.IndexFunc(k.unanswered, func(h heartbeat) bool { return h.number == lease.Number })
	if i < 0 {
		return
	}
	if !k.leased {
		// The node waits for this before it releases the grants of earlier streams.
		k.leased, k.request().Leased = true, true
		k.closeFormer(0)
	}
	end, hadLease := k.unanswered[i].sent.Add(lease.ValidFor.AsDuration()), !k.leaseEnd.IsZero()
	k.unanswered, k.failures, k.quietSince = k.unanswered[i+1:], 0, now
	if end.After(now) && end.After(k.leaseEnd) {
		if k.leaseEnd = end; !hadLease {
			k.advanceAll()
		}
	}
}

func (k *consumer) checkLease(now time.Time) {
	if k.leaseEnd.IsZero() || now.Before(k.leaseEnd) {
		return
	}
	k.leaseEnd = time.Time{}
	for _, g := range k.grants {
		if g.lose(errLeaseOver); len(g.unanswered) == 0 {
			// The grant has nothing to give back, so it may go on under the next lease.
			g.begin(k.values)
		}
		k.advance(g)
	}
}
