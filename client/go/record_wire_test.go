package quorum

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// received returns a message as a tail gets it.
func received(message *pb.TailResponse) *pb.TailResponse {
	read := &pb.TailResponse{}
	must(0, unmarshalTail(must(proto.Marshal(message)), read))
	return read
}

// A new field needs code in record_wire.go, and a random value in randomRecord.
func TestTheEncodingKnowsEveryFieldOfARecord(t *testing.T) {
	for message, want := range map[proto.Message]string{
		&pb.Record{}: "1 bytes, 2 bytes, 3 message, 4 int64, 5 uint32",
		&pb.Header{}: "1 string, 2 bytes",
	} {
		var got []string
		fields := message.ProtoReflect().Descriptor().Fields()
		for i := range fields.Len() {
			got = append(got, fmt.Sprintf("%d %v", fields.Get(i).Number(), fields.Get(i).Kind()))
		}
		expectEqual(t, strings.Join(got, ", "), want)
	}
	expectEqual(t, reflect.TypeFor[Record]().NumField(), 4)
	expectEqual(t, reflect.TypeFor[Header]().NumField(), 2)
}

// randomBytes prefers the sizes at which a length needs another byte, or a chunk is full.
func randomBytes(random *rand.Rand) []byte {
	if random.IntN(5) == 0 {
		return nil
	}
	sizes := []int{0, 0, 0, 0, 0, 0, 10, 10, 10, 120, 120, 120, 1000, chunkBytes - 10, 16380}
	data := make([]byte, sizes[random.IntN(len(sizes))]+random.IntN(2)*random.IntN(12))
	for i := range min(len(data), 32) {
		data[i] = byte(random.Uint32())
	}
	return data
}

func randomRecord(random *rand.Rand) *pb.Record {
	record := &pb.Record{Key: randomBytes(random), Value: randomBytes(random)}
	for range random.IntN(2) * random.IntN(4) {
		name := strings.Repeat("ä", 1+random.IntN(70))
		record.Headers = append(record.Headers, &pb.Header{Name: name, Value: randomBytes(random)})
	}
	if random.IntN(2) == 0 {
		record.TimestampMs = new(int64(random.Uint64()) >> random.IntN(64))
	}
	if random.IntN(2) == 0 {
		record.OffsetDelta = new(random.Uint32() >> random.IntN(32))
	}
	return record
}

func recordOf(message *pb.Record) Record {
	r := Record{Key: message.Key, Value: message.Value}
	for _, h := range message.Headers {
		r.Headers = append(r.Headers, Header{h.Name, h.Value})
	}
	if message.TimestampMs != nil {
		r.Time = time.UnixMilli(*message.TimestampMs)
	}
	return r
}

// damage changes, cuts or extends the data. The result may still be valid.
func damage(random *rand.Rand, data []byte) []byte {
	at := random.IntN(len(data) + 1)
	if random.IntN(2) == 0 {
		at = min(at, random.IntN(40))
	}
	switch kind := random.IntN(5); {
	case kind == 0:
		return data[:at]
	case kind == 1 && at < len(data):
		data[at] ^= 1 << random.IntN(8)
		return data
	case kind == 2:
		// A field of any number and type, which may be unknown or repeated.
		number := random.Uint64N(16) << (random.IntN(2) * random.IntN(40))
		data = protowire.AppendVarint(data, number<<3|random.Uint64N(8))
		return append(data, []byte{0, 8, 0, 8, 0, 8, 0, 12}[:random.IntN(9)]...)
	case kind == 3:
		return append(data, data...)
	}
	return slices.Insert(data, at, byte(random.Uint32()))
}

func TestARecordIsEncodedAsProtobufDoesIt(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for i := range 3000 {
		message := randomRecord(random)
		message.OffsetDelta = nil
		record := recordOf(message)
		want := must(proto.Marshal(&pb.AppendBatchRequest_Partition{Records: []*pb.Record{message}}))
		if !bytes.Equal(record.appendTo(nil), want) || record.encodedSize() != proto.Size(message) {
			t.Fatalf("record %d differs", i)
		}
	}
}

func TestARecordIsDecodedAsProtobufDoesIt(t *testing.T) {
	random, refused := rand.New(rand.NewPCG(2, 2)), 0
	const rounds = 30_000
	for i := range rounds {
		data := must(proto.Marshal(randomRecord(random)))
		for range i % 3 {
			data = damage(random, data)
		}
		var want pb.Record
		var got Record
		var delta uint32
		wantErr, err := proto.Unmarshal(data, &want), got.decode(data, &delta)
		switch {
		case (err == nil) != (wantErr == nil):
			t.Fatalf("record %d: got %v, want %v", i, err, wantErr)
		case err != nil:
			refused++
		case !reflect.DeepEqual(got, recordOf(&want)) || delta != want.GetOffsetDelta():
			t.Fatalf("record %d differs", i)
		}
	}
	if refused < rounds/10 || refused > rounds/2 {
		t.Errorf("%d of %d records were invalid, which tests too little of one kind", refused, rounds)
	}
}

func randomTailMany(random *rand.Rand) *pb.TailManyResponse {
	records := &pb.TailResponse_Records{NextOffset: new(random.Int64())}
	for range random.IntN(3) {
		batch := &pb.RecordBatch{BaseOffset: new(random.Int64()), Zstd: randomBytes(random)}
		for range random.IntN(6) {
			batch.Records = append(batch.Records, randomRecord(random))
		}
		records.Batches = append(records.Batches, batch)
	}
	full := &pb.TailResponse{
		Message: &pb.TailResponse_Records_{Records: records}, ResumeToken: randomBytes(random)}
	return entries(&pb.TailManyRequest_Add{Id: 3}, full, progressAt(5, 1), denied)
}

// unchunk turns the codec's chunks into protobuf's records.
func unchunk(t *testing.T, message *pb.TailManyResponse) error {
	for _, entry := range message.Entries {
		for _, batch := range entry.GetResponse().GetRecords().GetBatches() {
			chunks := batch.Records
			batch.Records = nil
			for _, chunk := range chunks {
				var some pb.RecordBatch
				if err := proto.Unmarshal(chunk.Value, &some); err != nil {
					return err
				}
				if len(chunk.Value) > chunkBytes && len(some.Records) > 1 {
					t.Fatalf("%d records share %d bytes", len(some.Records), len(chunk.Value))
				}
				batch.Records = append(batch.Records, some.Records...)
			}
		}
	}
	return nil
}

func TestTheCodecReadsAMessageAsProtobufDoesIt(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 3))
	for i := range 4000 {
		data := must(proto.Marshal(randomTailMany(random)))
		for range i % 3 {
			data = damage(random, data)
		}
		var got, want pb.TailManyResponse
		wantErr := proto.Unmarshal(data, &want)
		err := tailCodec{}.Unmarshal(mem.BufferSlice{mem.SliceBuffer(data)}, &got)
		// gRPC uses its buffers again.
		clear(data)
		if err == nil {
			err = unchunk(t, &got)
		}
		if (err == nil) != (wantErr == nil) || err == nil && !proto.Equal(&got, &want) {
			t.Fatalf("message %d differs: got %v, want %v", i, err, wantErr)
		}
	}
}

func TestADamagedRecordEndsTheReading(t *testing.T) {
	message := recordAt(0, "k", "v")
	batch := message.GetRecords().Batches[0]
	batch.Records = append(batch.Records, &pb.Record{}, &pb.Record{})
	batch.Records[1].ProtoReflect().SetUnknown([]byte{byte(tagValue), 9})
	delivered := 0
	to := &loop{yield: func(Entry, error) bool { delivered++; return true }}
	from := newCursor(Start{})
	expectError(t, from.accept(received(message), to), errMalformed)
	expectEqual(t, delivered, 1)
	expectEqual(t, from.next.Offset, 1)
}

func TestARecordCannotReachOrPinItsNeighbours(t *testing.T) {
	message := recordAt(0, "a", "1")
	batch := message.GetRecords().Batches[0]
	batch.Records = append(batch.Records, &pb.Record{Key: []byte("b"), Value: make([]byte, 200)},
		&pb.Record{Key: []byte("c"), Value: []byte("3")})
	read := received(message)
	must(0, newCursor(Start{}).accept(read, &loop{yield: func(entry Entry, _ error) bool {
		expectEqual(t, cap(entry.Key)+cap(entry.Value), len(entry.Key)+len(entry.Value))
		return true
	}}))

	table := newTable(nil, partitionName{}, TableOptions{})
	must(0, newCursor(Start{}).accept(read, table))
	machine := &Machine{cursor: newCursor(Start{})}
	must(0, machine.cursor.acceptBatch(read.GetRecords().Batches[0], false, machine))
	clear(read.GetRecords().Batches[0].Records[0].Value)
	expectEqual(t, string(machine.pending[2].Value), "3")
	value, _, _ := table.Get("c")
	expectEqual(t, string(value), "3")
}
