package quorum_test

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	quorum "github.com/quorum-log/quorum/client/go"
	quorumv1 "github.com/quorum-log/quorum/client/go/quorum/v1"
)

// A stopping node and a closed connection give the same code, and only the first is repeated.
func TestRetryEndsAtAClosedConnection(t *testing.T) {
	plain := grpc.WithTransportCredentials(insecure.NewCredentials())
	connection, err := grpc.NewClient("127.0.0.1:0", plain)
	if err != nil {
		t.Fatal(err)
	}
	connection.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	stub := quorumv1.NewLogServiceClient(connection)
	_, err = quorum.Retry(ctx, stub.Read, &quorumv1.ReadRequest{})
	if status.Code(err) != codes.Canceled || ctx.Err() != nil {
		t.Fatalf("Retry has returned %v, and its context has the error %v", err, ctx.Err())
	}
}
