package quorum

import (
	"bytes"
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
