package quorum

import (
	"bytes"
	"encoding/binary"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

// partitioner places the keys of a topic, as its key.partitioner demands.
type partitioner struct {
	partitions uint32
	byPrefix   bool
}

func partitionerOf(topic *pb.TopicDescription) partitioner {
	return partitioner{topic.PartitionCount, topic.Config["key.partitioner"] == "prefix"}
}

func (p partitioner) partitionOf(key []byte) uint32 {
	if p.byPrefix && len(key) > 0 {
		if slash := bytes.IndexByte(key[1:], '/'); slash >= 0 {
			key = key[:1+slash]
		}
	}
	return PartitionOfKey(key, p.partitions)
}

// PartitionOfKey returns the partition of a key, as Quorum's other clients and Kafka's Java client
// choose it. A count of 0, as in the zero value of [Owners], counts as 1.
//
// For a topic with key.partitioner=prefix, pass the key's first component: "acme" for "acme/db1".
func PartitionOfKey(key []byte, partitions uint32) uint32 {
	// Kafka drops the sign bit. The absolute value would give other partitions.
	return (murmur2(key) & 0x7FFFFFFF) % max(partitions, 1)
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
		var tail [4]byte
		copy(tail[:], data)
		hash = (hash ^ binary.LittleEndian.Uint32(tail[:])) * factor
	}
	hash = (hash ^ (hash >> 13)) * factor
	return hash ^ (hash >> 15)
}
