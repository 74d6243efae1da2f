package quorum

import (
	"context"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Passing reports whether the same call may succeed a moment later. Every other error is final,
// except a Canceled that the caller has not caused. Only the caller can tell that; Retry does.
func Passing(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded:
		return true
	case codes.ResourceExhausted:
		// A message that is too large has this code too, and stays too large.
		return Reason(err) == "THROTTLED" || Reason(err) == "STORAGE_FULL"
	}
	return false
}

// repeatable is for a caller whose context has not ended. gRPC cancels a call that reaches a node
// in the last moment of its stop. The calls of a closed connection have that code too.
func repeatable(err error) bool {
	failure, fromGRPC := status.FromError(err)
	if !fromGRPC || failure.Message() == "grpc: the client connection is closing" {
		return false
	}
	// A connection of Dial does not leave a node of another cluster.
	return Reason(err) != otherCluster && errorOf(failure).passing()
}

// Reason returns the reason why a node refused a call, such as "PRODUCER_FENCED". docs/api.md has a
// table of the reasons. It returns "" for errors that do not come from a node.
func Reason(err error) string { return errorInfo(err).GetReason() }

// errorInfo returns nil for errors that do not come from a node.
func errorInfo(err error) *errdetails.ErrorInfo {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok && info.Domain == errorDomain {
			return info
		}
	}
	return nil
}

// Retry sends a request until it is answered, fails for good, or ctx ends. The request must be one
// that may arrive twice: a read, InitProducer, or an append with a ProducerStamp.
func Retry[Request, Answer any](
	ctx context.Context,
	call func(context.Context, *Request, ...grpc.CallOption) (*Answer, error),
	request *Request,
) (*Answer, error) {
	for {
		answer, err := call(ctx, request)
		if err == nil || !repeatable(err) || ctx.Err() != nil {
			return answer, err
		}
		time.Sleep(100 * time.Millisecond)
	}
}
