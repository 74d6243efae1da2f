package quorum

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// scriptedKeys answers each Get and Put with the error of its function.
type scriptedKeys struct {
	pb.UnimplementedKeyServiceServer
	answer func(context.Context) error
}

func (s scriptedKeys) Get(ctx context.Context, _ *pb.GetKeyRequest) (*pb.GetKeyResponse, error) {
	return &pb.GetKeyResponse{}, s.answer(ctx)
}

func (s scriptedKeys) Put(ctx context.Context, _ *pb.PutRequest) (*pb.PutResponse, error) {
	return &pb.PutResponse{}, s.answer(ctx)
}

func withKeys(server *grpc.Server, answer func(context.Context) error) *grpc.Server {
	pb.RegisterKeyServiceServer(server, scriptedKeys{answer: answer})
	return server
}

func TestKeyStubHasTheCredentialsOfTheClient(t *testing.T) {
	var callers seen
	ca := issue("ca", nil)
	server := withKeys(secureServer(ca, &scriptedLog{}), func(ctx context.Context) error {
		callers.add(must(whoami(ctx, nil)).GetWarning(), tokenOf(ctx))
		return nil
	})
	pb.RegisterAdminServiceServer(server, scriptedAdmin{})
	client := must(Connect(patience(t), serve(t, server),
		WithTLSDir(writeTLS(t.TempDir(), ca, issue("alice", ca))), WithToken("secret")))
	defer client.Close()
	must(client.Keys().Put(patience(t), &pb.PutRequest{}))
	callers.expect(t, "alice Bearer secret")
}

func TestKeyStubRepeatsAGetAndNeverAPut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers := make(chan error, 2)
		server := withKeys(plainServer(&scriptedLog{}), func(context.Context) error { return <-answers })
		keys := network{}.serve(t, "first:1", server).connect(t).Keys()
		failOnce := func() { answers <- status.Error(codes.Unavailable, ""); answers <- nil }
		failOnce()
		must(keys.Get(patience(t), &pb.GetKeyRequest{}))
		failOnce()
		if _, err := keys.Put(patience(t), &pb.PutRequest{}); status.Code(err) != codes.Unavailable {
			t.Errorf("got %v", err)
		}
	})
}

func TestRetryLeavesANodeThatDelaysTheGetOfAKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var limits seen
		server := withKeys(plainServer(&scriptedLog{}), func(ctx context.Context) error {
			deadline, _ := ctx.Deadline()
			limits.add(time.Until(deadline))
			sleep(ctx, 3*time.Second)
			return ctx.Err()
		})
		keys := network{}.serve(t, "first:1", server).connect(t).Keys()
		must(Retry(patience(t), keys.Get, &pb.GetKeyRequest{}))
		limits.expect(t, "2s", "4s")
	})
}
