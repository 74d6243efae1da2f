package quorum

// The gRPC codec of Tail, TailMany and Consume. It gives all fields to protobuf except a batch's
// records, which stay encoded until they are read. So each element of RecordBatch.Records is not a
// record here: its Value is a chunk, which has the fields of several records as they arrived.

import (
	"bytes"
	"fmt"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// Only a chunk with one record is larger. A value that a program keeps pins its whole chunk.
const chunkBytes = 4 << 10

// The fields that lead from a TailManyResponse or a ConsumeResponse to a record.
const (
	tagEntry    = 1<<3 | bytesType
	tagResponse = 4<<3 | bytesType
	tagRecords  = 1<<3 | bytesType
	tagConsumed = 1<<3 | bytesType
	tagBatch    = 1<<3 | bytesType
	tagRecord   = 11<<3 | bytesType
)

// plainRequests is the half of a codec that leaves the requests to protobuf.
type plainRequests struct{}

// Name is empty, so that the content type stays "application/grpc".
func (plainRequests) Name() string { return "" }

// Marshal does not use gRPC's registry of codecs, because a program may replace its entries.
func (plainRequests) Marshal(request any) (mem.BufferSlice, error) {
	message, ok := request.(proto.Message)
	if !ok {
		return nil, errReplacedMessage(request)
	}
	data, err := proto.Marshal(message)
	return mem.BufferSlice{mem.SliceBuffer(data)}, err
}

func errReplacedMessage(message any) error {
	return fmt.Errorf("an interceptor has replaced the library's message with a %T", message)
}

type tailCodec struct{ plainRequests }

var withTailCodec = grpc.ForceCodecV2(tailCodec{})

func (tailCodec) Unmarshal(pieces mem.BufferSlice, to any) error {
	buffer := pieces.MaterializeToBuffer(mem.DefaultBufferPool())
	defer buffer.Free()
	switch to := to.(type) {
	case *pb.TailManyResponse:
		return unmarshalTailMany(buffer.ReadOnlyData(), to)
	case *pb.TailResponse:
		return unmarshalTail(buffer.ReadOnlyData(), to)
	case *pb.ConsumeResponse:
		return unmarshalExcept(buffer.ReadOnlyData(), to, tagConsumed, func(_, content []byte) error {
			batch := &pb.ConsumeResponse_Batch{}
			to.Batches = append(to.Batches, batch)
			return unmarshalBatches(content, batch, &batch.RecordBatches)
		})
	}
	return errReplacedMessage(to)
}

func unmarshalTailMany(data []byte, to *pb.TailManyResponse) error {
	return unmarshalExcept(data, to, tagEntry, func(_, content []byte) error {
		entry := &pb.TailManyResponse_Entry{}
		to.Entries = append(to.Entries, entry)
		return unmarshalExcept(content, entry, tagResponse, func(_, content []byte) error {
			if entry.GetResponse() == nil {
				entry.Content = &pb.TailManyResponse_Entry_Response{Response: &pb.TailResponse{}}
			}
			return unmarshalTail(content, entry.GetResponse())
		})
	})
}

func unmarshalTail(data []byte, to *pb.TailResponse) error {
	return unmarshalExcept(data, to, tagRecords, func(_, content []byte) error {
		if to.GetRecords() == nil {
			to.Message = &pb.TailResponse_Records_{Records: &pb.TailResponse_Records{}}
		}
		records := to.GetRecords()
		return unmarshalBatches(content, records, &records.Batches)
	})
}

// unmarshalBatches reads a message whose first field has the batches.
func unmarshalBatches(data []byte, to proto.Message, batches *[]*pb.RecordBatch) error {
	return unmarshalExcept(data, to, tagBatch, func(_, content []byte) error {
		batch := &pb.RecordBatch{}
		*batches = append(*batches, batch)
		return unmarshalBatch(content, batch, tagRecord)
	})
}

// unmarshalBatch copies the fields with the tag into chunks.
func unmarshalBatch(data []byte, to *pb.RecordBatch, tag uint64) error {
	var chunk []byte
	finish := func() {
		if len(chunk) > 0 {
			to.Records, chunk = append(to.Records, &pb.Record{Value: bytes.Clone(chunk)}), nil
		}
	}
	defer finish()
	return unmarshalExcept(data, to, tag, func(field, _ []byte) error {
		// Both are parts of the data, so their capacities tell whether they are neighbours.
		if len(chunk)+len(field) <= chunkBytes && cap(chunk)-len(chunk) == cap(field) {
			chunk = chunk[:len(chunk)+len(field)]
		} else {
			finish()
			chunk = field
		}
		return nil
	})
}

// unmarshalExcept gives each field with the tag to a function, and all others to protobuf.
func unmarshalExcept(
	data []byte, to proto.Message, tag uint64, each func(field, content []byte) error,
) error {
	merge := proto.UnmarshalOptions{Merge: true}
	// The length of the other fields at the start of the data.
	others := 0
	for others < len(data) {
		found, _, content, size := firstField(data[others:])
		if size < 0 {
			return errMalformed
		}
		if found != tag {
			others += size
			continue
		}
		if others > 0 {
			if err := merge.Unmarshal(data[:others], to); err != nil {
				return err
			}
		}
		if err := each(data[others:others+size], content); err != nil {
			return err
		}
		data, others = data[others+size:], 0
	}
	return merge.Unmarshal(data, to)
}
