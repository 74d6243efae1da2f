package main

import (
	"context"
	"errors"
	"io"
	"iter"
	"log"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	quorum "github.com/quorum-log/quorum/client/go"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

// A quorumStore has bare stubs. Its leader is that of partition 0.
type quorumStore struct {
	topic   string
	node    int32
	admin   pb.AdminServiceClient
	keys    pb.KeyServiceClient
	log     pb.LogServiceClient
	commits pb.CommitServiceClient
}

type bearer string

func (bearer) RequireTransportSecurity() bool { return true }

func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(b)}, nil
}

// openKV connects the library. The folder is that of a secured cluster, or else empty.
func openKV(ctx context.Context, nodes, topic, folder, subject string) *quorum.KV {
	var options []grpc.DialOption
	if folder != "" {
		options = append(options, quorum.WithTLSDir(folder+"/pki/ca"),
			quorum.WithTokenFile(folder+"/token-"+subject))
	}
	return must(quorum.Connect(ctx, nodes, options...)).KV(topic)
}

func security() []grpc.DialOption {
	folder := os.Getenv("KEYS_LOAD_SECURE")
	if folder == "" {
		return []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}
	}
	tls := must(credentials.NewClientTLSFromFile(folder+"/pki/ca/ca.crt", ""))
	token := bearer(strings.TrimSpace(string(must(os.ReadFile(folder + "/token-bench")))))
	return []grpc.DialOption{grpc.WithTransportCredentials(tls), grpc.WithPerRPCCredentials(token)}
}

func connectQuorum(address, topic string, node int32) store {
	channel := must(grpc.NewClient(address, security()...))
	return quorumStore{topic, node, pb.NewAdminServiceClient(channel),
		pb.NewKeyServiceClient(channel), pb.NewLogServiceClient(channel),
		pb.NewCommitServiceClient(channel)}
}

func conditionError(err error) error {
	if err != nil && quorum.Reason(err) == "CONDITION_FAILED" {
		return errCondition
	}
	return err
}

func (q quorumStore) leads(ctx context.Context) (bool, error) {
	answer, err := q.admin.DescribeQuorum(ctx, &pb.DescribeQuorumRequest{
		Topics: []*pb.DescribeQuorumRequest_Topic{{Topic: q.topic, Partitions: []uint32{0}}}})
	if err != nil || len(answer.Topics[0].Partitions) == 0 {
		return false, err
	}
	partition := answer.Topics[0].Partitions[0]
	return partition.GetLeaderId() == q.node && partition.EpochCommitted, nil
}

func (q quorumStore) transfer(ctx context.Context, to store) error {
	node := to.(quorumStore).node
	answer, err := q.admin.ElectLeader(ctx, &pb.ElectLeaderRequest{
		Topics: []*pb.ElectLeaderRequest_Topic{{Topic: q.topic,
			Partitions: []*pb.ElectLeaderRequest_Partition{{Partition: new(uint32), NodeId: &node}}}}})
	if err != nil {
		return err
	}
	return status.ErrorProto(answer.Topics[0].Partitions[0].Error)
}

func (q quorumStore) putRequest(key string) *pb.PutRequest {
	return &pb.PutRequest{Topic: q.topic, KeyKind: &pb.PutRequest_Key{Key: key},
		ValueKind: &pb.PutRequest_BinaryValue{BinaryValue: nextValue()}}
}

func (q quorumStore) put(ctx context.Context, keys ...string) (err error) {
	if len(keys) == 1 {
		_, err = q.keys.Put(ctx, q.putRequest(keys[0]))
		return err
	}
	_, err = q.keys.Txn(ctx, q.txnRequest(keys...))
	return err
}

func (q quorumStore) txnRequest(keys ...string) *pb.TxnRequest {
	request := &pb.TxnRequest{Topic: q.topic}
	for _, key := range keys {
		request.Puts = append(request.Puts, &pb.TxnRequest_Put{
			KeyKind:   &pb.TxnRequest_Put_Key{Key: key},
			ValueKind: &pb.TxnRequest_Put_BinaryValue{BinaryValue: nextValue()}})
	}
	return request
}

func (q quorumStore) get(ctx context.Context, key string) (string, error) {
	answer, err := q.keys.Get(ctx,
		&pb.GetKeyRequest{Topic: q.topic, KeyKind: &pb.GetKeyRequest_Key{Key: key}})
	return answer.GetEntry().GetVersion(), err
}

func (q quorumStore) putIf(ctx context.Context, key, version string) (string, error) {
	request := q.putRequest(key)
	request.Condition = &pb.PutRequest_IfVersion{IfVersion: version}
	answer, err := q.keys.Put(ctx, request)
	return answer.GetEntry().GetVersion(), conditionError(err)
}

func (q quorumStore) list(ctx context.Context, prefix string) (int, error) {
	answer, err := q.keys.List(ctx,
		&pb.ListRequest{Topic: q.topic, PrefixKind: &pb.ListRequest_Prefix{Prefix: prefix}})
	return len(answer.GetEntries()), err
}

func (q quorumStore) watch(ctx context.Context, prefix string, changed func(string, bool)) {
	stream := must(q.keys.Watch(ctx,
		&pb.WatchRequest{Topic: q.topic, Keys: &pb.WatchRequest_Prefix{Prefix: prefix}}))
	for !must(stream.Recv()).Synced {
	}
	go func() {
		for {
			message := must(stream.Recv())
			if message.Reset_ {
				log.Fatalf("the watch of %s was reset, so it may have skipped changes", prefix)
			}
			for _, entry := range message.Entries {
				changed(entry.GetKey(), entry.Deleted)
			}
		}
	}()
}

func (q quorumStore) leaseRequest(held lease) *pb.PutRequest {
	return &pb.PutRequest{Topic: q.topic, KeyKind: &pb.PutRequest_Key{Key: held.key},
		ValueKind: &pb.PutRequest_Value{Value: held.owner()}, Ttl: durationpb.New(held.ttl)}
}

func (q quorumStore) acquire(ctx context.Context, key string, ttl time.Duration) (lease, error) {
	held := lease{key, rand.Int64(), ttl}
	request := q.leaseRequest(held)
	request.Condition = &pb.PutRequest_IfAbsent{IfAbsent: true}
	_, err := q.keys.Put(ctx, request)
	return held, err
}

func (q quorumStore) renew(ctx context.Context, held lease) error {
	request := q.leaseRequest(held)
	request.Condition = &pb.PutRequest_IfValue{IfValue: held.owner()}
	_, err := q.keys.Put(ctx, request)
	return conditionError(err)
}

func (q quorumStore) renewer(ctx context.Context, held lease) func() error {
	return func() error { return q.renew(ctx, held) }
}

func (q quorumStore) locker(ctx context.Context, key string) func() error {
	return func() error {
		held := must(q.acquire(ctx, key, longTTL))
		_, err := q.keys.Delete(ctx, &pb.DeleteRequest{Topic: q.topic,
			KeyKind:   &pb.DeleteRequest_Key{Key: key},
			Condition: &pb.DeleteRequest_IfValue{IfValue: held.owner()}})
		return err
	}
}

// writes counts the records of the log, so the topic must be too small for a compaction.
func (q quorumStore) writes(ctx context.Context, _ string) (map[string]int, error) {
	stream := must(q.log.Tail(ctx, &pb.TailRequest{Topic: q.topic, Partition: new(uint32),
		Start: &pb.TailRequest_Earliest{Earliest: true}, Linearizable: true,
		End: &pb.TailRequest_UntilHighWatermark{UntilHighWatermark: true}}))
	for counts := map[string]int{}; ; {
		message, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return counts, nil
		} else if err != nil {
			return nil, err
		}
		for _, batch := range message.GetRecords().GetBatches() {
			for _, record := range batch.Records {
				counts[string(record.Key)]++
			}
		}
	}
}

// committer sends plain Puts to a node without CommitService.
func (q quorumStore) committer(ctx context.Context) writer {
	stamp := &pb.ProducerStamp{ProducerEpoch: new(int32), BaseSequence: new(int64),
		ProducerId: must(q.log.InitProducer(ctx, &pb.InitProducerRequest{})).ProducerId}
	topicID := must(q.keys.List(ctx, &pb.ListRequest{Topic: q.topic, PageSize: 1})).TopicId
	return func(ctx context.Context, key, version string) (string, error) {
		*stamp.ProducerEpoch++
		txn := q.txnRequest(key)
		txn.TopicId = topicID
		txn.Conditions = []*pb.TxnRequest_Condition{{KeyKind: &pb.TxnRequest_Condition_Key{Key: key},
			Condition: &pb.TxnRequest_Condition_IfVersion{IfVersion: version}}}
		return untilOutcome(ctx, func(retry bool) (string, error) {
			answer, err := q.commits.Commit(ctx, &pb.CommitRequest{Txn: txn, Producer: stamp, Retry: retry})
			if err != nil {
				return "", conditionError(err)
			}
			return answer.Txn.Entries[0].Version, nil
		})
	}
}

func (q quorumStore) clientWatch(ctx context.Context, addresses []string,
	prefix string) func() error {
	client := must(quorum.Connect(ctx, strings.Join(addresses, ",")))
	next, _ := iter.Pull2(client.KV(q.topic).Watch(ctx, prefix))
	_, err, _ := next()
	check(err)
	return func() error {
		for {
			if changes, err, _ := next(); err != nil || len(changes.Keys) > 0 {
				return err
			}
		}
	}
}
