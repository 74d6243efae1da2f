package quorum

// Timeouts, backoff and retries of unary calls (docs/client-contract.md, "Retries").

import (
	"context"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"
)

const (
	// The time of a call whose context has no deadline, and the default time of an append.
	defaultTimeout = 30 * time.Second
	// A node gets so long for one attempt, and then the next one is asked.
	attemptTimeout = 5 * time.Second
	// The client waits so much longer, because the node's own answer may prove a refusal.
	answerGrace = time.Second

	backoffFirst = 10 * time.Millisecond
	backoffMax   = time.Second
)

func attemptTime() *durationpb.Duration { return durationpb.New(attemptTimeout) }

// sleep returns false if the context has ended.
func sleep(ctx context.Context, pause time.Duration) bool {
	select {
	case <-time.After(pause):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// backOff waits before the next attempt, and longer with each failure in a row. It returns false if
// the context has ended.
func (c *Client) backOff(ctx context.Context, failures int, last *Error) bool {
	if ctx.Err() != nil {
		return false
	}
	c.logRetry(last, failures)
	return sleep(ctx, backoffAfter(failures, last))
}

func backoffAfter(failures int, last *Error) time.Duration {
	step := min(backoffFirst<<min(failures, 10), backoffMax)
	return max(step/2+rand.N(step/2), last.retryDelay)
}

// limit binds a context to the client, and gives it the default timeout if it has no deadline.
func (c *Client) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, release := c.bind(ctx)
	if _, limited := ctx.Deadline(); limited {
		return ctx, release
	}
	ctx, cancel := context.WithTimeout(ctx, defaultTimeout)
	return ctx, func() { cancel(); release() }
}

// retryLoop makes attempts until one succeeds, fails permanently, or the time is over.
func retryLoop[Answer any](
	ctx context.Context, c *Client, try func(context.Context) (_ Answer, _ *Error, again bool),
) (Answer, *Error) {
	ctx, release := c.limit(ctx)
	defer release()
	return repeat(ctx, c, try)
}

// repeat is retryLoop for a context that is limited already.
func repeat[Context context.Context, Answer any](
	ctx Context, c *Client, try func(Context) (_ Answer, _ *Error, again bool),
) (Answer, *Error) {
	var last *Error
	for failures := 0; ; failures++ {
		answer, failure, again := try(ctx)
		if failure == nil {
			return answer, nil
		}
		// An attempt that the context has cut short says less than the one before it.
		if last == nil || ctx.Err() == nil || failure.outcome != last.outcome {
			last = failure
		}
		if !again && ctx.Err() == nil {
			return answer, failure
		}
		if !c.backOff(ctx, failures, failure) {
			return answer, interrupted(ctx, last)
		}
	}
}

// invoke repeats a call that may arrive twice.
func invoke[Request, Answer any](
	ctx context.Context, c *Client,
	call func(context.Context, *Request, ...grpc.CallOption) (*Answer, error), request *Request,
) (*Answer, *Error) {
	return invokeAt(ctx, c, 0, call, request)
}

// invokeAt makes the first attempt at a node, if that one is connected.
func invokeAt[Request, Answer any](
	ctx context.Context, c *Client, node int32,
	call func(context.Context, *Request, ...grpc.CallOption) (*Answer, error), request *Request,
) (*Answer, *Error) {
	return invokeWith(ctx, c, node, &routeOptions{}, call, request)
}

// invokeWith is for a series of calls that share what their attempts have learnt.
func invokeWith[Request, Answer any](
	ctx context.Context, c *Client, node int32, w *routeOptions,
	call func(context.Context, *Request, ...grpc.CallOption) (*Answer, error), request *Request,
) (*Answer, *Error) {
	return retryLoop(ctx, c, func(ctx context.Context) (*Answer, *Error, bool) {
		var limit time.Duration
		w.prefer, limit = c.nodes.plan(node)
		if node = 0; limit == attemptTimeout {
			// The request has this timeout too, and the node's own answer names the cause.
			limit += answerGrace
		}
		w.pace.transfer = isLarge(request)
		return invokeOnce(ctx, c, w, limit, call, request)
	})
}

// invokeOnce makes one attempt. If that fails, it changes the options to avoid its node.
func invokeOnce[Request, Answer any](
	ctx context.Context, c *Client, w *routeOptions, limit time.Duration,
	call func(context.Context, *Request, ...grpc.CallOption) (*Answer, error), request *Request,
	options ...grpc.CallOption,
) (_ *Answer, _ *Error, again bool) {
	if limit == hintedWait {
		// A retry by gRPC would give the next node only the rest of this time, and so cast doubt on it.
		options = append(options, grpc.MaxRetryRPCBufferSize(0))
	}
	hurried := w.pace.hurries(limit)
	if !hurried {
		limit = w.pace.limit(limit)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	r := c.nodes.route(ctx, *w)
	defer r.close()
	r.expect(0)
	answer, err := call(r.ctx, request, options...)
	if err == nil {
		return answer, nil, false
	}
	w.avoid, _ = r.taken()
	failure := errorOf(r.statusOf(err))
	if !hurried {
		w.pace.note(r, failure)
	}
	return nil, failure, c.retryable(failure)
}
