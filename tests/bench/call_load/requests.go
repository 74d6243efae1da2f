package main

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

// The size of the random values.
const valueBytes = 256

type request struct {
	path, key string
	value     []byte
	// The message, behind gRPC's prefix.
	body []byte
	// A shorter answer lacks the value.
	answerBytesMin int
}

type callKind struct {
	path   string
	encode func(topic, key string, value []byte) []byte
	// For a read, the call that stores its keys.
	writer string
}

var callKinds = map[string]callKind{
	"put": {pb.KeyService_Put_FullMethodName, func(topic, key string, value []byte) []byte {
		return marshal(&pb.PutRequest{Topic: topic, KeyKind: &pb.PutRequest_Key{Key: key},
			ValueKind: &pb.PutRequest_BinaryValue{BinaryValue: value}})
	}, ""},
	"get": {pb.KeyService_Get_FullMethodName, func(topic, key string, _ []byte) []byte {
		return marshal(&pb.GetKeyRequest{Topic: topic, KeyKind: &pb.GetKeyRequest_Key{Key: key}})
	}, "put"},
	"append": {pb.LogService_Append_FullMethodName, func(topic, key string, value []byte) []byte {
		return marshal(&pb.AppendRequest{Topic: topic, Partition: new(uint32),
			Records: []*pb.Record{{Key: []byte(key), Value: value}}})
	}, ""},
	"etcd-put": {"/etcdserverpb.KV/Put", func(_, key string, value []byte) []byte {
		return bytesFields([]byte(key), value)
	}, ""},
	"etcd-get": {"/etcdserverpb.KV/Range", func(_, key string, _ []byte) []byte {
		return bytesFields([]byte(key))
	}, "etcd-put"},
}

func marshal(message proto.Message) []byte {
	encoded, err := proto.Marshal(message)
	check(err)
	return encoded
}

// bytesFields encodes the fields 1, 2 and so on of a message.
func bytesFields(values ...[]byte) (message []byte) {
	for i, value := range values {
		message = protowire.AppendTag(message, protowire.Number(i+1), protowire.BytesType)
		message = protowire.AppendBytes(message, value)
	}
	return message
}

func (k callKind) request(topic, key string, value []byte) *request {
	message := k.encode(topic, key, value)
	prefix := binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message)))
	one := &request{path: k.path, key: key, value: value, body: append(prefix, message...)}
	if k.writer != "" {
		one.answerBytesMin = len(value)
	}
	return one
}

// requests returns one request for each key.
func (k callKind) requests() []*request {
	all := make([]*request, *keyCount)
	for i := range all {
		value := make([]byte, valueBytes)
		rand.Read(value)
		all[i] = k.request(*topic, fmt.Sprintf("%s/%07d", *topic, i), value)
	}
	return all
}
