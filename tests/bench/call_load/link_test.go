package main

import (
	"bytes"
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

type keyServer struct {
	pb.UnimplementedKeyServiceServer
	put func(context.Context, *pb.PutRequest) error
}

func (k keyServer) Put(ctx context.Context, request *pb.PutRequest) (*pb.PutResponse, error) {
	return &pb.PutResponse{}, k.put(ctx, request)
}

// serve returns a function that starts a Put at a server with one stream and small windows.
func serve(t *testing.T, put keyServer) func(value []byte, timeout time.Duration) <-chan string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	// It is never stopped, because a lost connection ends the program.
	server := grpc.NewServer(grpc.MaxConcurrentStreams(1), grpc.StaticStreamWindowSize(1<<16),
		grpc.StaticConnWindowSize(1<<17))
	pb.RegisterKeyServiceServer(server, put)
	go server.Serve(listener)
	l := &load{}
	l.links = []carrier{dial(listener.Addr().String(), &l.mutex)}
	go l.expire()
	return func(value []byte, timeout time.Duration) <-chan string {
		outcome := make(chan string, 1)
		l.locked(func() {
			l.links[0].start(&call{request: callKinds["put"].request("t", "k", value),
				deadline: time.Now().Add(timeout), ended: func(failure string) { outcome <- failure }})
		})
		return outcome
	}
}

func TestCallsWaitForAStreamAndForTheirWindows(t *testing.T) {
	value := bytes.Repeat([]byte("0123456"), 100_000)
	start := serve(t, keyServer{put: func(_ context.Context, request *pb.PutRequest) error {
		if !bytes.Equal(request.GetBinaryValue(), value) {
			return status.Error(codes.DataLoss, "another value")
		}
		return nil
	}})
	var callers sync.WaitGroup
	for range 5 {
		callers.Go(func() {
			if failure := <-start(value, time.Hour); failure != "" {
				t.Error(failure)
			}
		})
	}
	callers.Wait()
}

func TestALateCallFreesItsStream(t *testing.T) {
	start := serve(t, keyServer{put: func(ctx context.Context, request *pb.PutRequest) error {
		if string(request.GetBinaryValue()) == "slow" {
			<-ctx.Done()
		}
		return status.FromContextError(ctx.Err()).Err()
	}})
	slow, next := start([]byte("slow"), 50*time.Millisecond), start([]byte("next"), time.Hour)
	if first, second := <-slow, <-next; first == "" || second != "" {
		t.Errorf("got %q and %q", first, second)
	}
}

func TestAFailureHasItsReasonOrElseItsCode(t *testing.T) {
	start := serve(t, keyServer{put: func(_ context.Context, request *pb.PutRequest) error {
		refusal := status.New(codes.ResourceExhausted, "busy")
		if reason := string(request.GetBinaryValue()); reason != "" {
			refusal, _ = refusal.WithDetails(&errdetails.ErrorInfo{Reason: reason, Domain: "quorum.v1"})
		}
		return refusal.Err()
	}})
	for reason, wanted := range map[string]string{"THROTTLED": "THROTTLED", "": "ResourceExhausted"} {
		if failure := <-start([]byte(reason), time.Hour); failure != wanted {
			t.Errorf("got %q, not %q", failure, wanted)
		}
	}
}
