package quorum

import (
	"context"
	"fmt"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
)

// PutOptions are the options of [KV.Put].
type PutOptions struct {
	If Precondition
	// TTL is that of a [Put].
	TTL time.Duration
}

// DeleteOptions are the options of [KV.Delete].
type DeleteOptions struct {
	If Precondition
}

// Precondition is the [Condition] of a write on its own key. It comes from [IfVersion], [IfValue]
// or [IfAbsent]. The zero value lets every write pass.
type Precondition struct{ condition *Condition }

// IfVersion holds if the key has this version. An empty one means that the key is absent, so the
// row that a map lacks is a safe condition too.
func IfVersion(version string) Precondition { return Precondition{&Condition{IfVersion: version}} }

// IfValue holds if the key has this value. Nil means that the key is absent. An empty value is
// refused, so use [IfVersion] for that.
func IfValue(value []byte) Precondition { return Precondition{&Condition{IfValue: value}} }

// IfAbsent holds if the key has no value.
func IfAbsent() Precondition { return Precondition{&Condition{IfAbsent: true}} }

func (p Precondition) on(key string) []Condition {
	if p.condition == nil {
		return nil
	}
	condition := *p.condition
	condition.Key = key
	return []Condition{condition}
}

// Txn checks its conditions, and then writes all its keys or none. All keys must be in one
// partition. It has at most 128 conditions and writes together.
type Txn struct {
	Conditions []Condition
	Puts       []Put
	Deletes    []string
}

// Condition is a key with one test. With an empty version and a nil value, the key must be absent.
// Prefer IfVersion: the other tests can become true again, so a failover may turn their conflict
// into [ErrUnknown].
type Condition struct {
	Key       string
	IfVersion string
	// IfValue must not be empty, unless it is nil.
	IfValue  []byte
	IfAbsent bool
}

// Put sets one key in a [Txn].
type Put struct {
	Key string
	// Nil counts as an empty value.
	Value []byte
	// TTL, from 1 s to 24 h, deletes the key unless it is written again in time. It counts from the
	// start of the call, and needs a topic with key.leases=true. With 0, the key is permanent.
	TTL time.Duration
}

// Put sets the value of a key, and returns the new entry with its value, for later conditions. The
// options may be nil.
func (kv *KV) Put(
	ctx context.Context, key string, value []byte, options *PutOptions,
) (KeyEntry, error) {
	o := orZero(options)
	entries, err := kv.Txn(ctx, Txn{Conditions: o.If.on(key), Puts: []Put{{key, value, o.TTL}}})
	if err != nil {
		return KeyEntry{}, err
	}
	return entries[0], nil
}

// Delete deletes a key. Without a condition, it also succeeds if the key is absent. The options may
// be nil.
func (kv *KV) Delete(ctx context.Context, key string, options *DeleteOptions) error {
	_, err := kv.Txn(ctx, Txn{Conditions: orZero(options).If.on(key), Deletes: []string{key}})
	return err
}

// Txn returns an entry for each put, and then for each delete. After [ErrConflict], "condition" in
// [Error.Metadata] is the index of the false condition.
func (kv *KV) Txn(ctx context.Context, txn Txn) ([]KeyEntry, error) {
	var entries []KeyEntry
	w, failure := kv.newWrite(txn, nil)
	if failure == nil {
		entries, failure = kv.send(ctx, w, txn)
	}
	if failure != nil {
		return nil, failure.during("write keys of " + kv.topic)
	}
	return entries, nil
}

func (c Condition) message() (m *pb.TxnRequest_Condition, tests int) {
	m = &pb.TxnRequest_Condition{KeyKind: &pb.TxnRequest_Condition_BinaryKey{BinaryKey: []byte(c.Key)}}
	if c.IfAbsent || c.IfVersion == VersionAbsent || c.IfVersion == "" && c.IfValue == nil {
		m.Condition, tests = &pb.TxnRequest_Condition_IfAbsent{IfAbsent: true}, tests+1
	}
	if c.IfVersion != "" && c.IfVersion != VersionAbsent {
		m.Condition, tests = &pb.TxnRequest_Condition_IfVersion{IfVersion: c.IfVersion}, tests+1
	}
	if c.IfValue != nil {
		m.Condition, tests = &pb.TxnRequest_Condition_IfBinaryValue{IfBinaryValue: c.IfValue}, tests+1
	}
	return m, tests
}

// requestOf refuses only what the request cannot express or carry. The node judges the rest.
func (kv *KV) requestOf(txn Txn, topicID *uint64) (*pb.TxnRequest, *Error) {
	request := &pb.TxnRequest{ClusterId: kv.client.clusterID, Topic: kv.topic, TopicId: topicID,
		Partition: kv.options.Partition, Binary: true}
	for i, condition := range txn.Conditions {
		message, tests := condition.message()
		if tests > 1 {
			return nil, invalid(fmt.Sprintf(
				"condition %d has %d of IfVersion, IfValue and IfAbsent; set one", i, tests)).with(ErrRefused)
		}
		request.Conditions = append(request.Conditions, message)
	}
	for _, put := range txn.Puts {
		message := &pb.TxnRequest_Put{KeyKind: &pb.TxnRequest_Put_BinaryKey{BinaryKey: []byte(put.Key)},
			ValueKind: &pb.TxnRequest_Put_BinaryValue{BinaryValue: put.Value}}
		if put.TTL != 0 {
			message.Ttl = durationpb.New(put.TTL)
		}
		request.Puts = append(request.Puts, message)
	}
	for _, key := range txn.Deletes {
		request.Deletes = append(request.Deletes,
			&pb.TxnRequest_Delete{KeyKind: &pb.TxnRequest_Delete_BinaryKey{BinaryKey: []byte(key)}})
	}
	if proto.Size(request) > appendBytesMax {
		return nil, &Error{Code: codes.InvalidArgument, Reason: "RECORD_TOO_LARGE", outcome: ErrRefused,
			Message: "the write exceeds the 2 MiB of a Txn"}
	}
	return request, nil
}

// leaseTTL returns the shortest TTL if the Txn has nothing but puts with one, and otherwise 0.
func (txn Txn) leaseTTL() time.Duration {
	if len(txn.Conditions) > 0 || len(txn.Deletes) > 0 || len(txn.Puts) == 0 {
		return 0
	}
	shortest := txn.Puts[0].TTL
	for _, put := range txn.Puts {
		shortest = min(shortest, put.TTL)
	}
	return shortest
}
