package quorum

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A failed append, write of keys or change of a topic matches exactly one of these two with
// [errors.Is].
var (
	// ErrRefused means that nothing was changed, and nothing will be. The caller may try again.
	ErrRefused = errors.New("refused")
	// ErrUnknown means that the change may have been made, or may still be made. Read the log
	// before you append the same records again.
	ErrUnknown = errors.New("outcome unknown")
)

// These errors name causes, for [errors.Is]. [Error.Reason] has all others.
var (
	// ErrFenced means that a newer producer of the same name is in charge.
	ErrFenced error = reasonError("PRODUCER_FENCED")
	// ErrOffsetMismatch means that the condition of [Writer.AppendIf] does not hold.
	ErrOffsetMismatch error = reasonError("OFFSET_MISMATCH")
	// ErrNotFound means that there is no such topic or partition.
	ErrNotFound error = reasonError("UNKNOWN_TOPIC_OR_PARTITION")
	// ErrTopicExists means that another topic has the name.
	ErrTopicExists error = reasonError("TOPIC_ALREADY_EXISTS")
	// ErrTopicReplaced means that the topic was restored or created again. Positions, producers and
	// tables of the old topic mean nothing in the new one.
	ErrTopicReplaced error = reasonError("TOPIC_REPLACED")
	// ErrRecordsLost means that a recovery from a lost majority has given up records that the
	// reader has seen. Discard all that was built from them, and read the log again.
	ErrRecordsLost error = reasonError("RECORDS_LOST")
	// ErrMemberReplaced means that another process has joined the group with the same member id.
	ErrMemberReplaced error = reasonError("MEMBER_REPLACED")
	// ErrUnauthenticated means that the cluster does not accept the token or the certificate.
	ErrUnauthenticated error = reasonError("UNAUTHENTICATED")
	// ErrAccessDenied means that the caller lacks a grant. [Error.Metadata] names it.
	ErrAccessDenied error = reasonError("ACCESS_DENIED")

	// ErrConflict means that the condition of a CompareAndSet or of a [KV] has refused the update.
	// It also matches [ErrRefused]. Get the key, and decide again.
	ErrConflict = errors.New("the key may have changed since it was read")
	// ErrRecordsGone means that retention or compaction has removed records before they were read.
	ErrRecordsGone = errors.New("the log no longer has the next record")
	// ErrEnded means that an earlier failure has ended the [Writer]. Read the log, then make a new
	// producer.
	ErrEnded = errors.New("the producer stopped after an earlier failure")
	// ErrClosed means that the client, the producer or the table is closed.
	ErrClosed = errors.New("closed")
)

type reasonError string

func (r reasonError) Error() string { return string(r) }

// Error is the type of the errors of a [Client], its producers, tails and tables, for [errors.As].
// If a context has ended the call, the error also matches that of the context, and its fields
// describe the last attempt.
type Error struct {
	// Code is the status of gRPC.
	Code codes.Code
	// Reason is one of the table in docs/errors.md, such as "THROTTLED". It is empty if no node has
	// given one.
	Reason string
	// Message is for people.
	Message string
	// Metadata has the details that belong to the reason, such as "log_end".
	Metadata map[string]string

	// The action that failed, such as "append to orders:0".
	action string
	// ErrRefused, ErrUnknown, or nil for a read.
	outcome error
	cause   error
	// The pause that the node asks for.
	retryDelay time.Duration
}

func (e *Error) Error() string {
	parts := []string{"quorum"}
	add := func(part string) {
		if part != "" && part != parts[len(parts)-1] {
			parts = append(parts, part)
		}
	}
	add(e.action)
	for _, err := range e.Unwrap() {
		if text := err.Error(); text != e.Message {
			add(text)
		}
	}
	add(e.Reason)
	add(e.Message)
	return strings.Join(parts, ": ")
}

// Is compares the reason with that of an error such as [ErrFenced].
func (e *Error) Is(target error) bool { return target == reasonError(e.Reason) }

// Unwrap returns the outcome and the cause, as far as the error has them.
func (e *Error) Unwrap() []error {
	var inner []error
	for _, err := range []error{e.outcome, e.cause} {
		if err != nil {
			inner = append(inner, err)
		}
	}
	return inner
}

// GRPCStatus lets [Reason] and gRPC's package status read the error.
func (e *Error) GRPCStatus() *status.Status {
	plain := status.New(e.Code, e.Message)
	if e.Reason == "" {
		return plain
	}
	info := &errdetails.ErrorInfo{Domain: errorDomain, Reason: e.Reason, Metadata: e.Metadata}
	if detailed, err := plain.WithDetails(info); err == nil {
		return detailed
	}
	return plain
}

const errorDomain = "quorum.v1"

func errorOf(s *status.Status) *Error {
	// A name that is not UTF-8 fails so, and would otherwise be sent again and again.
	if s.Code() == codes.Internal && strings.HasPrefix(s.Message(), "grpc: error while marshaling") {
		return invalid(s.Message())
	}
	e := &Error{Code: s.Code(), Message: s.Message()}
	for _, detail := range s.Details() {
		switch detail := detail.(type) {
		case *errdetails.ErrorInfo:
			if detail.Domain == errorDomain {
				e.Reason, e.Metadata = detail.Reason, detail.Metadata
			}
		case *errdetails.RetryInfo:
			e.retryDelay = detail.RetryDelay.AsDuration()
		}
	}
	return e
}

// appendErrorOf takes the outcome of one attempt from the node's promise.
func appendErrorOf(s *status.Status) *Error {
	e := errorOf(s)
	e.outcome = ErrUnknown
	if e.Metadata["outcome"] == "refused" {
		e.outcome = ErrRefused
	}
	return e
}

// interrupted is the error of a call whose context has ended. The last failure may be nil.
func interrupted(ctx context.Context, last *Error) *Error {
	e := Error{Code: status.FromContextError(ctx.Err()).Code()}
	if last != nil {
		e = *last
	}
	e.cause = context.Cause(ctx)
	if !errors.Is(e.cause, ErrClosed) && !errors.Is(e.cause, ctx.Err()) {
		e.cause = fmt.Errorf("%w: %w", ctx.Err(), e.cause)
	}
	return &e
}

// The next three return copies, because several appends and goroutines may share an error.

func (e *Error) with(outcome error) *Error {
	changed := *e
	changed.outcome = outcome
	return &changed
}

func (e *Error) during(action string) *Error {
	changed := *e
	changed.action = action
	return &changed
}

// needing explains UNIMPLEMENTED, for a method that older nodes lack.
func (e *Error) needing(method string) *Error {
	changed := *e
	if e.Code == codes.Unimplemented {
		changed.Message = fmt.Sprintf("%s is not served (%s); upgrade the nodes first, and let "+
			"proxies pass that call", method, e.Message)
	}
	return &changed
}

// number returns 0 if the metadata have no such number.
func (e *Error) number(key string) int64 {
	number, _ := strconv.ParseInt(e.Metadata[key], 10, 64)
	return number
}

// retryable reports whether a call that may arrive twice should be repeated. The code counts only
// if no node has answered, so a reason that this library does not know is final.
func (e *Error) retryable() bool {
	switch e.Reason {
	case "":
		return IsRetryable(e) || e.mayBeReset()
	case otherCluster:
		// Only a node names its cluster. The pool's own refusal means that no other node is left.
		return e.Metadata["cluster_id"] != ""
	case "NOT_LEADER", "LEADER_NOT_AVAILABLE", "SHUTTING_DOWN", "REPLICA_BEHIND", "STORAGE_FAILED",
		"WRONG_PORT", "MEMBER_EXPIRED", "CREDENTIAL_EXPIRED", "THROTTLED", "STORAGE_FULL",
		"COMMIT_UNKNOWN", "REQUEST_TIMED_OUT", "INTERNAL":
		return true
	}
	return false
}

// mayBeReset knows the codes with which gRPC reports a stream that a proxy or a dying node resets.
func (e *Error) mayBeReset() bool {
	return e.Code == codes.Canceled || e.Code == codes.Internal ||
		e.Code == codes.Unknown && e.Reason == ""
}

// renewable reports whether a stream should be opened again although its token was refused. The
// token may have a successor, which is worth one attempt if the last stream has worked. The nodes
// may also get the issuer's new key late, which is worth waiting for if any stream has worked.
func renewable(err error, lastWorked, anyWorked bool) bool {
	unknownKey := errorInfo(err).GetMetadata()["cause"] == "unknown_signing_key"
	return isUnauthenticated(err) && (lastWorked || anyWorked && unknownKey)
}
