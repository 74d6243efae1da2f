package quorum

import (
	"context"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
)

// puppet is the node's side of a stream in both directions. A test moves it step by step, with
// messages in the text format of protobuf.
type puppet[Request, Answer any] struct {
	t        *testing.T
	node     string
	stream   grpc.BidiStreamingServer[Request, Answer]
	requests chan *Request
	ending   chan error
}

// serve shows the stream to the test when it has brought a request.
func (p *puppet[Request, Answer]) serve(opened chan<- *puppet[Request, Answer]) error {
	first, err := p.stream.Recv()
	if err != nil {
		return err
	}
	p.requests, p.ending = make(chan *Request, 1000), make(chan error, 1)
	go func() {
		for request := first; request != nil; request, _ = p.stream.Recv() {
			p.requests <- request
		}
	}()
	opened <- p
	select {
	case err = <-p.ending:
	case <-p.stream.Context().Done():
	}
	return err
}

func parse[Message any](text string) *Message {
	message := new(Message)
	must(0, prototext.Unmarshal([]byte(text), any(message).(proto.Message)))
	return message
}

// say returns when the client has done all that follows from the message.
func (p *puppet[Request, Answer]) say(text string) { p.send(parse[Answer](text)) }

func (p *puppet[Request, Answer]) send(answer *Answer) {
	must(0, p.stream.Send(answer))
	synctest.Wait()
}

func (p *puppet[Request, Answer]) end(err error) {
	p.ending <- err
	synctest.Wait()
}

func (p *puppet[Request, Answer]) closed() bool {
	synctest.Wait()
	return p.stream.Context().Err() != nil
}

// hears checks all requests that have come since its last call.
func (p *puppet[Request, Answer]) hears(texts ...string) {
	p.t.Helper()
	synctest.Wait()
	for _, text := range texts {
		if len(p.requests) == 0 {
			p.t.Fatalf("got nothing, want %s", text)
		}
		got := any(<-p.requests).(proto.Message)
		if !proto.Equal(got, any(parse[Request](text)).(proto.Message)) {
			p.t.Fatalf("got %v, want %s", got, text)
		}
	}
	if len(p.requests) > 0 {
		p.t.Fatalf("got %v, want nothing", <-p.requests)
	}
}

type (
	leadPuppet    = puppet[pb.LeadRequest, pb.LeadResponse]
	manyPuppet    = puppet[pb.TailManyRequest, pb.TailManyResponse]
	consumePuppet = puppet[pb.ConsumeRequest, pb.ConsumeResponse]
)

// stage is a client with two nodes, whose streams of Lead, TailMany and Consume are puppets.
type stage struct {
	client   *Client
	leads    chan *leadPuppet
	manys    chan *manyPuppet
	consumes chan *consumePuppet
	batches  seen
	keyCalls chan keyCall
	// The outcome of all appends.
	verdict func() error
	// The leader epoch of all commits.
	epoch int64
	watch func(*pb.WatchOwnersRequest, pb.LeadService_WatchOwnersServer) error
	// The answer of DescribeOwners.
	owners atomic.Pointer[pb.Owners]
	// The lines of the client's log.
	logs seen
}

type stageNode struct {
	pb.UnimplementedLeadServiceServer
	*stage
	t    *testing.T
	name string
}

func (n stageNode) Lead(stream pb.LeadService_LeadServer) error {
	return (&leadPuppet{t: n.t, node: n.name, stream: stream}).serve(n.leads)
}

func (n stageNode) WatchOwners(
	request *pb.WatchOwnersRequest, stream pb.LeadService_WatchOwnersServer,
) error {
	return n.watch(request, stream)
}

func newStage(t *testing.T) *stage {
	s := &stage{leads: make(chan *leadPuppet, 100), manys: make(chan *manyPuppet, 100),
		consumes: make(chan *consumePuppet, 100), keyCalls: make(chan keyCall, 100),
		verdict: func() error { return nil }}
	nodes := network{}
	for _, name := range []string{"first:1", "second:1"} {
		log := judging(&s.batches, func(context.Context, *batchEntry) error { return s.verdict() })
		judge := log.batch
		log.end = 20
		log.batch = func(ctx context.Context, r *pb.AppendBatchRequest) (*pb.AppendBatchResponse, error) {
			answer, err := judge(ctx, r)
			if committed := answer.Topics[0].Partitions[0].GetCommitted(); committed != nil {
				committed.LeaderEpoch = &s.epoch
			}
			return answer, err
		}
		log.many = func(stream pb.LogService_TailManyServer) error {
			return (&manyPuppet{t: t, node: name, stream: stream}).serve(s.manys)
		}
		log.consume = func(stream pb.LogService_ConsumeServer) error {
			return (&consumePuppet{t: t, node: name, stream: stream}).serve(s.consumes)
		}
		server := withPlainServices(grpc.NewServer(showingKeyCalls(s.keyCalls)), log)
		pb.RegisterLeadServiceServer(server, stageNode{stage: s, t: t, name: name})
		nodes.serve(t, name, server)
	}
	s.client = must(Connect(patience(t), "first:1,second:1",
		WithLogger(slog.New(slog.NewTextHandler(&s.logs, nil))),
		grpc.WithContextDialer(func(ctx context.Context, name string) (net.Conn, error) {
			return nodes[name].DialContext(ctx)
		})))
	t.Cleanup(func() { s.client.Close() })
	synctest.Wait()
	return s
}

// takeTurn makes a call, so that gRPC's next one would go to the same node as the one before.
func (s *stage) takeTurn(t *testing.T) {
	must(s.client.admin.DescribeCluster(t.Context(), &pb.DescribeClusterRequest{}))
}

// added returns the tails that the requests so far have opened, by partition.
func added(p *manyPuppet) map[uint32]*pb.TailManyRequest_Add {
	synctest.Wait()
	adds := map[uint32]*pb.TailManyRequest_Add{}
	for len(p.requests) > 0 {
		for _, add := range (<-p.requests).Add {
			adds[add.Tail.GetPartition()] = add
		}
	}
	return adds
}

// entries puts messages of one tail into a message of the stream. An error is the tail's end.
func entries(add *pb.TailManyRequest_Add, steps ...any) *pb.TailManyResponse {
	answer := &pb.TailManyResponse{}
	for _, step := range steps {
		entry := &pb.TailManyResponse_Entry{Id: add.Id}
		if message, ok := step.(*pb.TailResponse); ok {
			entry.Content = &pb.TailManyResponse_Entry_Response{Response: message}
		} else {
			entry.Content = &pb.TailManyResponse_Entry_End{End: status.Convert(step.(error)).Proto()}
		}
		answer.Entries = append(answer.Entries, entry)
	}
	return answer
}
