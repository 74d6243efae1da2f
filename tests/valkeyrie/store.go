// Package adapter implements valkeyrie's Store on the generated stubs of KeyService, so that
// valkeyrie's test suites can judge that API. It uses nothing else of the Go library.
package adapter

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kvtools/valkeyrie/store"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
)

const txnWritesMax = 128

// Store keeps its keys in a topic with leases. A lock writes two keys in one Txn, so the topic must
// have one partition. A pair's LastIndex is the offset of its record. All reads are linearizable.
type Store struct {
	connection *grpc.ClientConn
	keys       pb.KeyServiceClient
	topic      string
	// Close ends it, and with it all renewals.
	life context.Context
	end  context.CancelFunc
}

// New returns a store that sends its calls to the nodes in turn.
func New(addresses []string, topic string) (*Store, error) {
	var state resolver.State
	for _, address := range addresses {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: address})
	}
	nodes := manual.NewBuilderWithScheme("nodes")
	nodes.InitialState(state)
	connection, err := grpc.NewClient("nodes:///", grpc.WithResolvers(nodes),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig": [{"round_robin": {}}]}`))
	if err != nil {
		return nil, err
	}
	s := &Store{connection: connection, keys: pb.NewKeyServiceClient(connection), topic: topic}
	s.life, s.end = context.WithCancel(context.Background())
	return s, nil
}

func (s *Store) Close() error {
	s.end()
	return s.connection.Close()
}

func (s *Store) Get(ctx context.Context, key string, _ *store.ReadOptions) (*store.KVPair, error) {
	entry, err := s.get(ctx, key)
	if err != nil {
		return nil, err
	}
	return pairOf(entry), nil
}

func (s *Store) get(ctx context.Context, key string) (*pb.KeyEntry, error) {
	response, err := s.keys.Get(ctx,
		&pb.GetKeyRequest{Topic: s.topic, KeyKind: &pb.GetKeyRequest_Key{Key: key}})
	if err == nil && response.Entry == nil {
		return nil, store.ErrKeyNotFound
	}
	return response.GetEntry(), err
}

func (s *Store) Exists(ctx context.Context, key string, _ *store.ReadOptions) (bool, error) {
	_, err := s.get(ctx, key)
	if errors.Is(err, store.ErrKeyNotFound) {
		return false, nil
	}
	return err == nil, err
}

func (s *Store) Put(ctx context.Context, key string, value []byte, opts *store.WriteOptions) error {
	request, err := s.putRequest(key, value, opts)
	if err == nil {
		_, err = s.keys.Put(ctx, request)
	}
	return err
}

func (s *Store) putRequest(
	key string, value []byte, opts *store.WriteOptions,
) (*pb.PutRequest, error) {
	request := &pb.PutRequest{Topic: s.topic, KeyKind: &pb.PutRequest_Key{Key: key},
		ValueKind: &pb.PutRequest_BinaryValue{BinaryValue: value}}
	if opts != nil && opts.KeepAlive {
		return nil, store.ErrCallNotSupported
	}
	if opts != nil && opts.TTL > 0 {
		request.Ttl = durationpb.New(opts.TTL)
	}
	return request, nil
}

func (s *Store) Delete(ctx context.Context, key string) error {
	_, err := s.keys.Delete(ctx,
		&pb.DeleteRequest{Topic: s.topic, KeyKind: &pb.DeleteRequest_Key{Key: key}})
	return err
}

func (s *Store) AtomicPut(
	ctx context.Context, key string, value []byte, previous *store.KVPair, opts *store.WriteOptions,
) (bool, *store.KVPair, error) {
	request, err := s.putRequest(key, value, opts)
	if err != nil {
		return false, nil, err
	}
	conflict := store.ErrKeyExists
	request.Condition = &pb.PutRequest_IfAbsent{IfAbsent: true}
	if previous != nil {
		version, err := s.versionOf(ctx, key, previous)
		if err != nil {
			return false, nil, err
		}
		request.Condition, conflict = &pb.PutRequest_IfVersion{IfVersion: version}, store.ErrKeyModified
	}
	response, err := s.keys.Put(ctx, request)
	if conditionFailed(err) {
		return false, nil, conflict
	} else if err != nil {
		return false, nil, err
	}
	index := uint64(response.Entry.GetOffset())
	return true, &store.KVPair{Key: key, Value: value, LastIndex: index}, nil
}

func (s *Store) AtomicDelete(
	ctx context.Context, key string, previous *store.KVPair,
) (bool, error) {
	if previous == nil {
		return false, store.ErrPreviousNotSpecified
	}
	version, err := s.versionOf(ctx, key, previous)
	if err != nil {
		return false, err
	}
	_, err = s.keys.Delete(ctx, &pb.DeleteRequest{
		Topic: s.topic, KeyKind: &pb.DeleteRequest_Key{Key: key},
		Condition: &pb.DeleteRequest_IfVersion{IfVersion: version}})
	if conditionFailed(err) {
		return false, store.ErrKeyModified
	}
	return err == nil, err
}

// versionOf reads the key again, because a KVPair has no room for an opaque version.
func (s *Store) versionOf(ctx context.Context, key string, pair *store.KVPair) (string, error) {
	entry, err := s.get(ctx, key)
	if err == nil && uint64(entry.GetOffset()) != pair.LastIndex {
		return "", store.ErrKeyModified
	}
	return entry.GetVersion(), err
}

func (s *Store) List(
	ctx context.Context, directory string, _ *store.ReadOptions,
) ([]*store.KVPair, error) {
	pairs, err := s.list(ctx, directory, false)
	if err == nil && len(pairs) == 0 {
		// A key without children is an empty directory.
		_, err = s.get(ctx, strings.TrimSuffix(directory, "/"))
	}
	return pairs, err
}

func (s *Store) list(
	ctx context.Context, directory string, keysOnly bool,
) ([]*store.KVPair, error) {
	var pairs []*store.KVPair
	request := &pb.ListRequest{Topic: s.topic, KeysOnly: keysOnly,
		PrefixKind: &pb.ListRequest_Prefix{Prefix: prefixOf(directory)}}
	for {
		page, err := s.keys.List(ctx, request)
		if err != nil {
			return nil, err
		}
		for _, entry := range page.Entries {
			if !isLock(entry) {
				pairs = append(pairs, pairOf(entry))
			}
		}
		if request.PageToken = page.NextPageToken; request.PageToken == "" {
			return pairs, nil
		}
	}
}

// DeleteTree is atomic only up to the size of a Txn.
func (s *Store) DeleteTree(ctx context.Context, directory string) error {
	pairs, err := s.list(ctx, directory, true)
	if err != nil {
		return err
	}
	for chunk := range slices.Chunk(pairs, txnWritesMax) {
		request := &pb.TxnRequest{Topic: s.topic}
		for _, pair := range chunk {
			request.Deletes = append(request.Deletes, deleteOf(pair.Key))
		}
		if _, err := s.keys.Txn(ctx, request); err != nil {
			return err
		}
	}
	return nil
}

func prefixOf(directory string) string { return strings.TrimSuffix(directory, "/") + "/" }

func deleteOf(key string) *pb.TxnRequest_Delete {
	return &pb.TxnRequest_Delete{KeyKind: &pb.TxnRequest_Delete_Key{Key: key}}
}

func pairOf(entry *pb.KeyEntry) *store.KVPair {
	value := entry.GetBinaryValue()
	if value == nil {
		value = []byte(entry.GetValue())
	}
	return &store.KVPair{Key: entry.GetKey(), Value: value, LastIndex: uint64(entry.GetOffset())}
}

func conditionFailed(err error) bool { return status.Code(err) == codes.Aborted }

func isOutage(err error) bool {
	return status.Code(err) == codes.Unavailable || status.Code(err) == codes.DeadlineExceeded
}

// pause waits before a retry. It returns false if the context has ended.
func pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(50 * time.Millisecond):
		return true
	}
}
