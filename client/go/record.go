package quorum

import (
	"bytes"
	"encoding/binary"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

// Record is one entry of a log. Nil and empty are different in all its slices of bytes.
type Record struct {
	// Key is nil if the record has none.
	Key []byte
	// Value is nil in a tombstone, which deletes the key.
	Value   []byte
	Headers []Header
	// Time is stored in milliseconds. If it is zero, the record gets the leader's time.
	Time time.Time
}

// Header is a named value beside a record. Names may repeat, and must be UTF-8 and not empty.
type Header struct {
	Name  string
	Value []byte
}

// message copies the bytes, so that the caller may use its buffers again.
func (r Record) message() *pb.Record {
	message := &pb.Record{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
	for _, h := range r.Headers {
		message.Headers = append(message.Headers, &pb.Header{Name: h.Name, Value: bytes.Clone(h.Value)})
	}
	if !r.Time.IsZero() {
		message.TimestampMs = new(r.Time.UnixMilli())
	}
	return message
}

func recordOf(message *pb.Record, batch *pb.RecordBatch) Record {
	r := Record{Key: message.Key, Value: message.Value, Time: time.UnixMilli(batch.BaseTimestampMs)}
	for _, h := range message.Headers {
		r.Headers = append(r.Headers, Header{h.Name, h.Value})
	}
	if message.TimestampMs != nil {
		r.Time = time.UnixMilli(*message.TimestampMs)
	}
	return r
}

// PartitionOfKey returns the partition of a key, as Quorum's other clients and Kafka's Java client
// choose it. It panics if there are no partitions.
func PartitionOfKey(key []byte, partitions uint32) uint32 {
	// Kafka drops the sign bit. The absolute value would give other partitions.
	return (murmur2(key) & 0x7FFFFFFF) % partitions
}

// murmur2 is MurmurHash2 of 32 bits with Kafka's seed.
func murmur2(data []byte) uint32 {
	const seed, factor = 0x9747B28C, 0x5BD1E995
	hash := seed ^ uint32(len(data))
	for ; len(data) >= 4; data = data[4:] {
		word := binary.LittleEndian.Uint32(data) * factor
		hash = (hash * factor) ^ ((word ^ (word >> 24)) * factor)
	}
	if len(data) > 0 {
		var awaitWork [4]byte
		copy(awaitWork[:], data)
		hash = (hash ^ binary.LittleEndian.Uint32(awaitWork[:])) * factor
	}
	hash = (hash ^ (hash >> 13)) * factor
	return hash ^ (hash >> 15)
}
