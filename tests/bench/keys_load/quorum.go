package main

import (
	"context"
	"log"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/durationpb"

	quorum "github.com/quorum-log/quorum/client/go"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

// A quorumStore has bare stubs. Its leader is that of partition 0.
type quorumStore struct {
	topic string
	node  int32
	admin pb.AdminServiceClient
	keys  pb.KeyServiceClient
}

type bearer string

func (bearer) RequireTransportSecurity() bool { return true }

func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(b)}, nil
}

// openKV connects the library. With one address, all calls go to that node. The folder is that of
// a secured cluster, or else empty.
func openKV(ctx context.Context, nodes, topic, folder, subject string) *quorum.KV {
	var options []grpc.DialOption
	if !strings.Contains(nodes, ",") {
		options = append(options, quorum.WithDirect())
	}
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
		pb.NewKeyServiceClient(channel)}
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

func (q quorumStore) putRequest(key string) *pb.PutRequest {
	return &pb.PutRequest{Topic: q.topic, KeyKind: &pb.PutRequest_Key{Key: key},
		ValueKind: &pb.PutRequest_BinaryValue{BinaryValue: nextValue()}}
}

func (q quorumStore) put(ctx context.Context, keys ...string) error {
	if len(keys) == 1 {
		return errorOf(q.keys.Put(ctx, q.putRequest(keys[0])))
	}
	request := &pb.TxnRequest{Topic: q.topic}
	for _, key := range keys {
		request.Puts = append(request.Puts, &pb.TxnRequest_Put{
			KeyKind:   &pb.TxnRequest_Put_Key{Key: key},
			ValueKind: &pb.TxnRequest_Put_BinaryValue{BinaryValue: nextValue()}})
	}
	return errorOf(q.keys.Txn(ctx, request))
}

func (q quorumStore) getRequest(key string) *pb.GetKeyRequest {
	return &pb.GetKeyRequest{Topic: q.topic, KeyKind: &pb.GetKeyRequest_Key{Key: key}}
}

func (q quorumStore) get(ctx context.Context, key string) (string, error) {
	answer, err := q.keys.Get(ctx, q.getRequest(key))
	return answer.GetEntry().GetVersion(), err
}

func (q quorumStore) watch(ctx context.Context, prefix string, changed func(string)) {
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
				changed(entry.GetKey())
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

func (q quorumStore) renewer(ctx context.Context, held lease) func() error {
	request := q.leaseRequest(held)
	request.Condition = &pb.PutRequest_IfValue{IfValue: held.owner()}
	return func() error { return errorOf(q.keys.Put(ctx, request)) }
}
