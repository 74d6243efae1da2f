package quorum

// The gRPC codec of KV.List. A protobuf object for each entry would double the cost of a long list.

import (
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
)

// The fields of a listed KeyEntry (proto/quorum/v1/key.proto), which is never a deletion.
const (
	tagTextKey     = 1<<3 | bytesType
	tagBinaryKey   = 2<<3 | bytesType
	tagTextValue   = 3<<3 | bytesType
	tagBinaryValue = 4<<3 | bytesType
	tagVersion     = 6<<3 | bytesType
	tagPartition   = 7<<3 | varintType
	tagOffset      = 8<<3 | varintType
	tagLeaderEpoch = 9<<3 | varintType
	tagTTL         = 10<<3 | bytesType
)

// listCodec keeps the entries of its last ListResponse, and gives all other fields to protobuf.
type listCodec struct {
	plainRequests
	entries []KeyEntry
}

func (c *listCodec) Unmarshal(pieces mem.BufferSlice, to any) error {
	buffer := pieces.MaterializeToBuffer(mem.DefaultBufferPool())
	defer buffer.Free()
	c.entries = make([]KeyEntry, 0, len(c.entries))
	page, ok := to.(*pb.ListResponse)
	if !ok {
		return errReplacedMessage(to)
	}
	return unmarshalExcept(buffer.ReadOnlyData(), page, tagEntry, func(_, content []byte) error {
		c.entries = append(c.entries, KeyEntry{})
		return c.entries[len(c.entries)-1].decode(content)
	})
}

// decode copies what it keeps.
func (e *KeyEntry) decode(data []byte) error {
	for len(data) > 0 {
		tag, number, content, size := firstField(data)
		if size < 0 {
			return errMalformed
		}
		data = data[size:]
		switch tag {
		case tagTextKey, tagBinaryKey:
			e.Key = string(content)
		case tagTextValue, tagBinaryValue:
			e.Value = append([]byte{}, content...)
		case tagVersion:
			e.Version = string(content)
		case tagPartition:
			e.Partition = uint32(number)
		case tagOffset:
			e.Token.Offset = int64(number)
		case tagLeaderEpoch:
			e.Token.Epoch = int64(number)
		case tagTTL:
			var ttl durationpb.Duration
			if err := proto.Unmarshal(content, &ttl); err != nil {
				return err
			}
			e.TTL = ttl.AsDuration()
		}
	}
	return nil
}
