package main

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"log"
	"math"
	"os"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/pkg/v3/traceutil"
	"go.etcd.io/etcd/server/v3/etcdserver/txn"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

var quiet = zap.NewNop()

// store is etcd's own state machine, on a scratch file that is never fsynced. Its lessor is never
// promoted, so leases end only by the time of the log.
type store struct {
	kv     mvcc.WatchableKV
	lessor lease.Lessor

	backend   backend.Backend
	deadlines map[int64]int64 // the id of a lease -> milliseconds
	earliest  int64           // at most the first deadline
}

func scratch(content io.Reader) backend.Backend {
	file := must(os.CreateTemp("", "state"))
	defer os.Remove(file.Name())
	defer file.Close()
	must(io.Copy(file, content))
	config := backend.DefaultBackendConfig(quiet)
	config.Path, config.UnsafeNoFsync, config.BackendFreelistType = file.Name(), true, "hashmap"
	return backend.New(config)
}

func newStore() *store {
	s := &store{backend: scratch(io.MultiReader()), deadlines: map[int64]int64{},
		earliest: math.MaxInt64}
	s.lessor = lease.NewLessor(quiet, s.backend, nil, lease.LessorConfig{MinLeaseTTL: 1})
	s.kv = mvcc.New(quiet, s.backend, s.lessor, mvcc.StoreConfig{})
	return s
}

func (s *store) header() *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: 1, MemberId: 1, RaftTerm: 1, Revision: s.kv.Rev()}
}

func either(answer any, _ *traceutil.Trace, err error) any {
	if err != nil {
		return err
	}
	return answer
}

// Apply takes an empty command as a tick of the clock.
func (s *store) Apply(command []byte, now time.Time) any {
	var r pb.InternalRaftRequest
	if err := proto.Unmarshal(command, &r); err != nil {
		return err
	}
	s.expire(now.UnixMilli())
	switch ctx := context.Background(); {
	case r.Txn != nil:
		return either(txn.Txn(ctx, quiet, r.Txn, true, s.kv, s.lessor, false))
	case r.Put != nil:
		return either(txn.Put(ctx, quiet, s.lessor, s.kv, r.Put))
	case r.DeleteRange != nil:
		return either(txn.DeleteRange(ctx, quiet, s.kv, r.DeleteRange))
	case r.Compaction != nil:
		_, err := s.kv.Compact(traceutil.Get(context.Background()), r.Compaction.Revision)
		return either(&pb.CompactionResponse{Header: s.header()}, nil, err)
	case r.LeaseGrant != nil:
		id := r.LeaseGrant.ID
		if _, err := s.lessor.Grant(lease.LeaseID(id), r.LeaseGrant.TTL); err != nil {
			return err
		}
		return &pb.LeaseGrantResponse{Header: s.header(), ID: id, TTL: s.renew(id, now)}
	case r.LeaseCheckpoint != nil:
		id := r.LeaseCheckpoint.Checkpoints[0].ID
		return &pb.LeaseKeepAliveResponse{Header: s.header(), ID: id, TTL: s.renew(id, now)}
	case r.LeaseRevoke != nil:
		err := s.revoke(r.LeaseRevoke.ID)
		return either(&pb.LeaseRevokeResponse{Header: s.header()}, nil, err)
	}
	return nil
}

func (s *store) renew(id int64, now time.Time) (ttl int64) {
	if l := s.lessor.Lookup(lease.LeaseID(id)); l != nil {
		ttl = l.TTL()
		s.deadlines[id] = now.UnixMilli() + ttl*1000
		s.earliest = min(s.earliest, s.deadlines[id])
	}
	return ttl
}

func (s *store) revoke(id int64) error {
	delete(s.deadlines, id)
	return s.lessor.Revoke(lease.LeaseID(id))
}

func (s *store) expire(now int64) {
	if now < s.earliest {
		return
	}
	var due []int64
	s.earliest = math.MaxInt64
	for id, deadline := range s.deadlines {
		if deadline <= now {
			due = append(due, id)
		} else {
			s.earliest = min(s.earliest, deadline)
		}
	}
	slices.Sort(due)
	for _, id := range due {
		must(0, s.revoke(id))
	}
}

func (s *store) Snapshot() func(io.Writer) error {
	s.kv.Commit()
	deadlines, file := append(must(json.Marshal(s.deadlines)), '\n'), s.backend.Snapshot()
	return func(to io.Writer) error {
		defer file.Close()
		_, err := to.Write(deadlines)
		if err == nil {
			_, err = file.WriteTo(to)
		}
		return err
	}
}

func (s *store) Restore(image io.Reader) error {
	from, old := bufio.NewReader(image), s.backend
	line := must(from.ReadBytes('\n'))
	s.deadlines, s.earliest, s.backend = nil, 0, scratch(from)
	must(0, json.Unmarshal(line, &s.deadlines))
	s.lessor.Recover(s.backend, func() lease.TxnDelete {
		return s.kv.Write(traceutil.Get(context.Background()))
	})
	err := s.kv.Restore(s.backend)
	// Close waits for a snapshot that is still being written.
	go old.Close()
	log.Print("restored revision ", s.kv.Rev())
	return err
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
