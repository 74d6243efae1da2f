package quorum_test

import (
	"testing"

	quorum "github.com/quorum-log/quorum/client/go"
	"github.com/quorum-log/quorum/client/go/quorumtest"
	"google.golang.org/grpc/encoding"
	"google.golang.org/protobuf/proto"
)

// otherCodec has gRPC's first interface for codecs, like that of vtprotobuf.
type otherCodec struct{}

func (otherCodec) Name() string                     { return "proto" }
func (otherCodec) Marshal(from any) ([]byte, error) { return proto.Marshal(from.(proto.Message)) }

func (otherCodec) Unmarshal(data []byte, to any) error {
	return proto.Unmarshal(data, to.(proto.Message))
}

func TestAProgramMayRegisterItsOwnCodec(t *testing.T) {
	original := encoding.GetCodecV2("proto")
	t.Cleanup(func() { encoding.RegisterCodecV2(original) })
	encoding.RegisterCodec(otherCodec{})
	client, ctx := quorumtest.Start(t).Connect(t), t.Context()
	check(client.CreateTopic(ctx, "t", &quorum.TopicOptions{Config: compacted}))
	must(client.KV("t").Put(ctx, "k", nil, nil))
	tails := client.TailMany()
	tails.Add("t", 0, &quorum.TailOptions{UntilEnd: true})
	check(lastError(tails.All(ctx)))
	listed, tailed := must(client.KV("t").List(ctx, "")), must(readAll(t, client, 0, quorum.Start{}))
	if len(listed) != 1 || len(tailed) != 1 {
		t.Errorf("got %v and %v", listed, tailed)
	}
}
