package quorum

// One call of KeyService.Batch, with the operations that kv_gather.go has gathered.

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
)

// The fields of BatchRequest and of its operations.
const (
	tagOperation  = 1<<3 | bytesType
	tagGet        = 1<<3 | bytesType
	tagTxn        = 4<<3 | bytesType
	tagCommit     = 5<<3 | bytesType
	tagDeadlineMs = 6<<3 | varintType
)

var (
	batchStream = &grpc.StreamDesc{StreamName: "Batch", ServerStreams: true}

	errNoBatch = errors.New("concurrent calls of keys need KeyService.Batch; upgrade the nodes " +
		"before the programs, and let proxies pass that method")
	errBadResult = status.Error(codes.Internal,
		"malformed response: the results of a batch do not match its operations")
)

type keyBatch struct {
	lane *keyLane
	// The callers that still wait for their answers.
	callers atomic.Int32

	// The mutex of the lanes guards these until the batch leaves. They are constant from then on.
	operations []*keyOperation
	bytes      int
	// The latest deadline of the operations.
	deadline time.Time
	timer    *time.Timer
	// Nil until the batch leaves.
	cancel context.CancelFunc
}

// leave notes that a caller has given up.
func (b *keyBatch) leave() {
	b.lane.client.keyLanes.Lock()
	defer b.lane.client.keyLanes.Unlock()
	// The pool must see a deadline as such, because it then avoids the node.
	if b.callers.Add(-1) == 0 && b.cancel != nil && time.Now().Before(b.deadline) {
		b.cancel()
	}
}

// send answers every operation whose caller has not left.
func (b *keyBatch) send(ctx context.Context) {
	if b.callers.Load() == 0 {
		return
	}
	way := b.lane.way
	w := &routeOptions{hint: way.hint, avoid: way.avoid, pace: way.pace}
	_, failure, _ := invokeOnce(ctx, b.lane.client, w, way.limit, b.exchange, &pb.BatchRequest{})
	if failure == nil {
		return
	}
	if failure.Code == codes.Unimplemented {
		failure.cause = errNoBatch
	}
	for _, op := range b.operations {
		own := *failure
		b.finish(op, keyAnswer{failure: &own, shared: true}, w.avoid, w.pace)
	}
}

// finish does nothing if the operation is over.
func (b *keyBatch) finish(op *keyOperation, answer keyAnswer, avoid *link, p pace) {
	if state := op.state.Swap(operationOver); state != operationOver {
		answer.unsent = state == operationWaiting
		op.answer, op.avoid, op.pace = answer, avoid, p
		b.callers.Add(-1)
		close(op.done)
	}
}

// exchange returns nil if each operation has got its result. It fills the request only when it has
// a stream, because callers may leave during the wait for a connection.
func (b *keyBatch) exchange(
	ctx context.Context, request *pb.BatchRequest, options ...grpc.CallOption,
) (*struct{}, error) {
	// Without a buffer, gRPC cannot hide an attempt, whatever the program's service config says.
	stream, err := b.lane.client.connection.NewStream(ctx, batchStream,
		pb.KeyService_Batch_FullMethodName, append(options, grpc.MaxRetryRPCBufferSize(0))...)
	if err != nil {
		return nil, err
	}
	open := b.fill(ctx, request)
	if len(open) == 0 {
		return nil, status.FromContextError(context.Canceled).Err()
	}
	// After io.EOF, RecvMsg tells why the stream has ended.
	if err := stream.SendMsg(request); err != nil && err != io.EOF {
		return nil, err
	}
	_ = stream.CloseSend()
	for left := len(open); left == 0 || b.callers.Load() > 0; {
		var response pb.BatchResponse
		switch err := stream.RecvMsg(&response); {
		case err == io.EOF && left == 0:
			return nil, nil
		case err == io.EOF:
			return nil, errBadResult
		case err != nil:
			return nil, err
		}
		for _, result := range response.Results {
			index := result.GetIndex()
			if result.Index == nil || int64(index) >= int64(len(open)) || open[index] == nil {
				return nil, errBadResult
			}
			b.deliver(ctx, open[index], result)
			open[index], left = nil, left-1
		}
	}
	return nil, status.FromContextError(context.Canceled).Err()
}

// fill returns the operations that it has put into the request. They are in doubt from now on.
func (b *keyBatch) fill(ctx context.Context, request *pb.BatchRequest) []*keyOperation {
	sent, encoded := make([]*keyOperation, 0, len(b.operations)), make([]byte, 0, b.bytes)
	end, _ := ctx.Deadline()
	now := time.Now()
	for _, op := range b.operations {
		if !op.state.CompareAndSwap(operationWaiting, operationSent) {
			continue
		}
		left := earlier(end, op.deadline).Sub(now) + time.Millisecond - 1
		milliseconds := uint64(max(left.Milliseconds(), 1))
		size := fieldSize(len(op.request)) + 1 + protowire.SizeVarint(milliseconds)
		encoded = appendField(encoded, tagOperation, uint64(size))
		encoded = append(appendField(encoded, op.tag, uint64(len(op.request))), op.request...)
		encoded, sent = appendField(encoded, tagDeadlineMs, milliseconds), append(sent, op)
	}
	// Protobuf sends unknown fields as they are.
	request.ProtoReflect().SetUnknown(encoded)
	return sent
}

func (b *keyBatch) deliver(ctx context.Context, op *keyOperation, result *pb.BatchResponse_Result) {
	var answer keyAnswer
	var err error
	switch s := result.GetError(); {
	case op.tag == tagGet && result.GetGet() != nil:
		answer.get = result.GetGet()
	case op.tag == tagTxn && result.GetTxn() != nil:
		answer.txn = result.GetTxn()
	case op.tag == tagCommit && result.GetCommit() != nil:
		answer.txn, answer.duplicate = result.GetCommit().Txn, result.GetCommit().Duplicate
	case s.GetCode() != int32(codes.OK):
		err = status.ErrorProto(&statuspb.Status{Code: s.Code, Message: s.Message, Details: s.Details})
	default:
		err = errBadResult
	}
	way := b.lane.way
	if err != nil {
		r := routeOf(ctx)
		answer.failure, way.avoid = errorOf(status.Convert(err)), r.noteFailedPart(err)
		if !way.pace.hurries(way.limit) {
			way.pace.note(r, answer.failure)
		}
	}
	b.finish(op, answer, way.avoid, way.pace)
}
