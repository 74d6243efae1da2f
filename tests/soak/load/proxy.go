package main

import (
	"io"
	"net"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

// passBatch forwards each message of results. KV sends a Batch when its calls pile up, as they do
// in a failover.
func passBatch(node *grpc.ClientConn, request *emptypb.Empty, caller grpc.ServerStream) error {
	results, err := node.NewStream(caller.Context(), &grpc.StreamDesc{ServerStreams: true},
		pb.KeyService_Batch_FullMethodName)
	if err != nil {
		return err
	}
	// After io.EOF, RecvMsg tells why the stream has ended.
	if err := results.SendMsg(request); err != nil && err != io.EOF {
		return err
	}
	for {
		var message emptypb.Empty
		if err := results.RecvMsg(&message); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if err := caller.SendMsg(&message); err != nil {
			return err
		}
	}
}

// startRetryingProxy passes unary calls and batches to the nodes in turn, and returns its own
// address. It loses the answer to every fifth Commit, and repeats that call at another node, as a
// service mesh does.
func startRetryingProxy(addresses []string) string {
	var connections []*grpc.ClientConn
	for _, address := range addresses {
		connections = append(connections, dial(address))
	}
	var calls, commits atomic.Int64
	forward := func(_ any, stream grpc.ServerStream) error {
		// An Empty keeps the fields of any message as unknown ones.
		var request, answer emptypb.Empty
		if err := stream.RecvMsg(&request); err != nil {
			return err
		}
		method, _ := grpc.MethodFromServerStream(stream)
		send := func(turn int) error {
			return connections[turn%len(connections)].Invoke(stream.Context(), method, &request, &answer)
		}
		turn := int(calls.Add(1))
		if method == pb.KeyService_Batch_FullMethodName {
			return passBatch(connections[turn%len(connections)], &request, stream)
		}
		err := send(turn)
		if strings.HasSuffix(method, "/Commit") && commits.Add(1)%5 == 0 {
			err = send(turn + 1)
		}
		if err != nil {
			return err
		}
		return stream.SendMsg(&answer)
	}
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go grpc.NewServer(grpc.UnknownServiceHandler(forward)).Serve(listener)
	return listener.Addr().String()
}
