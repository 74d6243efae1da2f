package quorum

// Slow links (docs/client-contract.md, "Slow links"). A large message may need much longer than a
// heartbeat, and the answer to a probe waits behind it. A new attempt would only lose its bytes.

import (
	"context"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
)

const (
	// The wait of a transfer for one message, and the end of all doubling.
	transferTimeout = 2 * time.Minute
	// A larger request is a transfer.
	promptBytesMax = 64 << 10
)

// pace is what a call or a stream knows of its link, from one attempt to the next.
type pace struct {
	// Whether the next message may be large.
	transfer bool
	// The attempts that the client has ended: at a silent node, and because they were late.
	moves, expiries int
}

// limit returns the longest wait for a message that normally gets the usual time.
func (p pace) limit(usual time.Duration) time.Duration {
	if p.transfer {
		return transferTimeout
	}
	return min(usual<<min(p.expiries, 8), transferTimeout)
}

// hurries reports whether an attempt is short, during an election or by a hint. Such an attempt
// keeps its limit, and says nothing about the link.
func (p pace) hurries(limit time.Duration) bool {
	return (limit == electionAttemptTimeout || limit == hintedWait) && !p.transfer
}

// stays reports whether the attempt must not leave a silent node. Its own bytes may be what delays
// the probes, and they would do that at every node. So may those of other calls.
func (p pace) stays() bool { return p.moves >= 2 || p.transfer && p.moves == 1 }

// note learns from a failed attempt.
func (p *pace) note(r *route, failure *Error) {
	if context.Cause(r.ctx) == errSilent {
		p.moves++
	} else if failure.Code == codes.DeadlineExceeded && failure.Reason == "" {
		p.expiries++
	}
}

// read learns from a message of a stream.
func (p *pace) read(behind bool) {
	if p.transfer = behind; !behind {
		*p = pace{}
	}
}

func isLarge(request any) bool {
	message, ok := request.(proto.Message)
	return ok && proto.Size(message) > promptBytesMax
}

// isBehind reports whether the node has more to send at once.
func isBehind(message *pb.TailResponse) bool {
	inSnapshot := len(message.ResumeToken) > 0
	if p := message.GetProgress(); p != nil {
		lacks := p.NextOffset != nil && p.GetNextOffset() < p.GetHighWatermark()
		return p.Stalled == nil && (inSnapshot || lacks)
	}
	r := message.GetRecords()
	return r == nil || inSnapshot || r.GetNextOffset() < r.GetHighWatermark()
}
