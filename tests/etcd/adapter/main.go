// Command adapter serves the part of etcd's API that Kubernetes uses, from one partition. It is a
// test of quorum.Machine, and no replacement for etcd.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/etcdserver/txn"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/protobuf/proto"
)

var (
	nodes    = flag.String("nodes", "", "the addresses of Quorum")
	topic    = flag.String("topic", "etcd", "the topic, which is created if it is missing")
	listen   = flag.String("listen", "127.0.0.1:0", "the address for clients of etcd")
	every    = flag.Int64("snapshot-bytes", 300_000, "the least log between two snapshots")
	progress = flag.Duration("progress", 10*time.Minute, "the interval of progress in watches")
	stale    = flag.Bool("stale-reads", false, "a planted bug, which the checker must find")
)

type server struct {
	pb.UnimplementedKVServer
	pb.UnimplementedWatchServer
	pb.UnimplementedLeaseServer
	pb.UnimplementedMaintenanceServer
	store   *store
	machine *quorum.Machine
}

func main() {
	flag.Parse()
	log.SetFlags(log.Lmicroseconds)
	ctx, began := context.Background(), time.Now()
	client := must(quorum.Connect(ctx, *nodes))
	options := &quorum.TopicOptions{Config: map[string]string{"cleanup.policy": "snapshot"}}
	if err := client.CreateTopic(ctx, *topic, options); !errors.Is(err, quorum.ErrTopicExists) {
		must(0, err)
	}
	s := &server{store: newStore()}
	s.machine = must(client.Machine(ctx, *topic, 0, s.store,
		&quorum.MachineOptions{SnapshotBytes: *every}))
	g := grpc.NewServer(grpc.MaxRecvMsgSize(2<<20),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second}))
	pb.RegisterKVServer(g, s)
	pb.RegisterWatchServer(g, s)
	pb.RegisterLeaseServer(g, s)
	pb.RegisterMaintenanceServer(g, s)
	go g.Serve(must(net.Listen("tcp", *listen)))
	fmt.Println("ready at revision", s.store.kv.Rev(), "after", time.Since(began))
	for ; s.machine.Err() == nil; time.Sleep(250 * time.Millisecond) {
		var due bool
		err := s.machine.View(func() error {
			due = s.store.earliest <= time.Now().UnixMilli()
			return nil
		})
		if err == nil && due {
			_, _ = s.machine.Propose(ctx, nil)
		}
	}
	log.Fatal(s.machine.Err())
}

var etcdErrors = map[error]error{
	mvcc.ErrCompacted:      rpctypes.ErrGRPCCompacted,
	mvcc.ErrFutureRev:      rpctypes.ErrGRPCFutureRev,
	lease.ErrLeaseNotFound: rpctypes.ErrGRPCLeaseNotFound,
	lease.ErrLeaseExists:   rpctypes.ErrGRPCLeaseExist,
}

type command = pb.InternalRaftRequest

func propose[Answer any](ctx context.Context, s *server, c *command) (*Answer, error) {
	bytes := must(proto.Marshal(c))
	if len(bytes) > 3<<19 {
		return nil, rpctypes.ErrGRPCRequestTooLarge
	}
	result, err := s.machine.Propose(ctx, bytes)
	if err != nil {
		log.Print(err)
		return nil, rpctypes.ErrGRPCTimeout
	}
	if err, failed := result.(error); failed {
		return nil, cmp.Or(etcdErrors[err], err)
	}
	return result.(*Answer), nil
}

func (s *server) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	if !r.Serializable && !*stale && s.machine.Sync(ctx) != nil {
		return nil, rpctypes.ErrGRPCTimeout
	}
	var answer *pb.RangeResponse
	err := s.machine.View(func() (err error) {
		answer, _, err = txn.Range(ctx, quiet, s.store.kv, r, true)
		return err
	})
	return answer, cmp.Or(etcdErrors[err], err)
}

func (s *server) RangeStream(r *pb.RangeRequest, to pb.KV_RangeStreamServer) error {
	answer, err := s.Range(to.Context(), r)
	if err != nil {
		return err
	}
	return to.Send(&pb.RangeStreamResponse{RangeResponse: answer})
}

func (s *server) Put(ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	return propose[pb.PutResponse](ctx, s, &command{Put: r})
}

func (s *server) DeleteRange(
	ctx context.Context, r *pb.DeleteRangeRequest,
) (*pb.DeleteRangeResponse, error) {
	return propose[pb.DeleteRangeResponse](ctx, s, &command{DeleteRange: r})
}

func (s *server) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	return propose[pb.TxnResponse](ctx, s, &command{Txn: r})
}

func (s *server) Compact(
	ctx context.Context, r *pb.CompactionRequest,
) (*pb.CompactionResponse, error) {
	return propose[pb.CompactionResponse](ctx, s, &command{Compaction: r})
}

func (s *server) LeaseGrant(
	ctx context.Context, r *pb.LeaseGrantRequest,
) (*pb.LeaseGrantResponse, error) {
	r.ID = cmp.Or(r.ID, rand.Int64())
	return propose[pb.LeaseGrantResponse](ctx, s, &command{LeaseGrant: r})
}

func (s *server) LeaseRevoke(
	ctx context.Context, r *pb.LeaseRevokeRequest,
) (*pb.LeaseRevokeResponse, error) {
	return propose[pb.LeaseRevokeResponse](ctx, s, &command{LeaseRevoke: r})
}

func (s *server) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	for {
		r, err := stream.Recv()
		if err != nil {
			return nil
		}
		renewal := &pb.LeaseCheckpointRequest{Checkpoints: []*pb.LeaseCheckpoint{{ID: r.ID}}}
		answer, err := propose[pb.LeaseKeepAliveResponse](
			stream.Context(), s, &command{LeaseCheckpoint: renewal})
		if err != nil || stream.Send(answer) != nil {
			return err
		}
	}
}

func (s *server) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	status := &pb.StatusResponse{Header: s.store.header(), Version: version.Version, Leader: 1}
	err := s.machine.View(func() error {
		status.DbSize = s.store.backend.Size()
		return nil
	})
	return status, err
}

func (s *server) HashKV(ctx context.Context, r *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	if err := s.machine.Sync(ctx); err != nil {
		return nil, err
	}
	hash, _, err := s.store.kv.HashStorage().HashByRev(r.Revision)
	return &pb.HashKVResponse{
		Header: s.store.header(), Hash: hash.Hash, HashRevision: hash.Revision}, err
}
