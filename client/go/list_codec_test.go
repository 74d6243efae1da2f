package quorum

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
)

// A new field needs code in list_codec.go, and a random value in randomKeyEntry.
func TestTheListCodecKnowsEveryFieldOfAnEntry(t *testing.T) {
	expectEqual(t, new(pb.KeyEntry).ProtoReflect().Descriptor().Fields().Len(), 12)
	expectEqual(t, reflect.TypeFor[KeyEntry]().NumField(), 6)
}

func randomKeyEntry(random *rand.Rand) *pb.KeyEntry {
	text := func() string { return strings.Repeat("ä", random.IntN(3)*random.IntN(70)) }
	number := func() int64 { return random.Int64() >> random.IntN(64) }
	entry := &pb.KeyEntry{Version: text(), Partition: new(uint32(number())), Offset: new(number()),
		LeaderEpoch: new(number()), KeyKind: &pb.KeyEntry_BinaryKey{BinaryKey: randomBytes(random)},
		ValueKind: &pb.KeyEntry_BinaryValue{BinaryValue: randomBytes(random)}}
	if random.IntN(3) == 0 {
		entry.KeyKind, entry.ValueKind = &pb.KeyEntry_Key{Key: text()}, &pb.KeyEntry_Value{Value: text()}
	}
	if random.IntN(2) == 0 {
		entry.Ttl = durationpb.New(time.Duration(number()))
	}
	return entry
}

func TestAPageIsDecodedAsProtobufDoesIt(t *testing.T) {
	random, codec := rand.New(rand.NewPCG(4, 4)), &listCodec{}
	for i := range 3000 {
		page := &pb.ListResponse{TopicId: new(random.Uint64()), NextPageToken: "next"[:random.IntN(5)]}
		for range random.IntN(4) {
			page.Entries = append(page.Entries, randomKeyEntry(random))
		}
		data := must(proto.Marshal(page))
		var want, got pb.ListResponse
		must(0, proto.Unmarshal(data, &want))
		entries := []KeyEntry{}
		for _, entry := range want.Entries {
			entries = append(entries, keyEntryOf(entry))
		}
		want.Entries = nil
		must(0, codec.Unmarshal(mem.BufferSlice{mem.SliceBuffer(data)}, &got))
		// The entries must share nothing with gRPC's buffer.
		clear(data)
		if !proto.Equal(&got, &want) || !reflect.DeepEqual(codec.entries, entries) {
			t.Fatalf("page %d differs", i)
		}
	}
}

func TestADamagedEntryIsRefusedOnlyIfProtobufRefusesIt(t *testing.T) {
	random, refused := rand.New(rand.NewPCG(5, 5)), 0
	for i := range 10_000 {
		data := damage(random, must(proto.Marshal(randomKeyEntry(random))))
		if new(KeyEntry).decode(data) == nil {
			continue
		}
		if refused++; proto.Unmarshal(data, &pb.KeyEntry{}) == nil {
			t.Fatalf("entry %d is valid", i)
		}
	}
	expectEqual(t, refused > 1000, true)
}
