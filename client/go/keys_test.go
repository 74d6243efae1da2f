package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var (
	stateOfK = KeyState{Topic: "t", Partition: 0, Key: "k", Next: Position{7, 5, 3}}
	newEpoch = refusal(codes.FailedPrecondition, "FENCED_LEADER_EPOCH")
)

func newEpochAt(end string) error {
	return refusal(codes.FailedPrecondition, "FENCED_LEADER_EPOCH", "log_end", end)
}

func TestGetAsksThePartitionOfTheKeyAndReturnsItsState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests seen
		records := map[string]*pb.TextRecord{
			"21":    {ValueKind: &pb.TextRecord_Value{Value: "text"}},
			"empty": {ValueKind: &pb.TextRecord_Value{}},
			"\xff":  {ValueKind: &pb.TextRecord_BinaryValue{BinaryValue: []byte{0xfe}}},
		}
		client := scripted(t, &scriptedLog{get: func(r *pb.GetRequest) (*pb.GetResponse, error) {
			requests.add(r.GetPartition(), r.GetTopicId(), r.StaleOk)
			return &pb.GetResponse{Record: records[string(r.GetBinaryKey())], TopicId: new(uint64(7)),
				NextOffset: new(int64(5)), LeaderEpoch: new(int64(3))}, nil
		}})
		want := KeyState{"t", 40, "21", []byte("text"), Position{7, 5, 3}}
		if got := must(client.Get(patience(t), "t", "21", nil)); !reflect.DeepEqual(got, want) {
			t.Errorf("got %v", got)
		}
		options := &GetOptions{Partition: new(uint32(2)), StaleOK: true}
		for key, want := range map[string][]byte{"empty": {}, "\xff": {0xfe}, "": nil} {
			if got := must(client.Get(patience(t), "t", key, options)); !reflect.DeepEqual(got.Value, want) {
				t.Errorf("%q: got %#v", key, got.Value)
			}
		}
		requests.expect(t, "40 7 false", "2 0 true", "2 0 true", "2 0 true")
	})
}

func TestGetGivesASlowScanMoreTimeAndStopsAtALastingError(t *testing.T) {
	for final, text := range map[error]string{
		nodeError(codes.FailedPrecondition, "SCAN_LIMIT_EXCEEDED"): "SCAN_LIMIT_EXCEEDED",
		status.Error(codes.Unimplemented, "no such call"):          "no such call",
	} {
		synctest.Test(t, func(t *testing.T) {
			var limits seen
			client := scripted(t, &scriptedLog{get: func(r *pb.GetRequest) (*pb.GetResponse, error) {
				if limits.add(r.Timeout.AsDuration()); r.Timeout.AsDuration() < 6*time.Second {
					return nil, nodeError(codes.DeadlineExceeded, "REQUEST_TIMED_OUT")
				}
				return nil, final
			}})
			if _, err := client.Get(patience(t), "t", "k", nil); !strings.Contains(fmt.Sprint(err), text) {
				t.Errorf("got %v", err)
			}
			limits.expect(t, "5s", "10s")
		})
	}
}

func TestOnlyARefusalOfAllAttemptsIsAConflict(t *testing.T) {
	for i, c := range []struct {
		answers []error
		want    error
		batches string
	}{
		{[]error{endsAt("9")}, ErrConflict, "1/0/0 a,1/0/0 b"},
		{[]error{throttled, newEpoch}, ErrConflict, "1/0/0 a,1/0/0 a,1/0/0 b"},
		{[]error{denied}, ErrRefused, "1/0/0 a,1/0/0 b"},
		{[]error{lostLeader}, nil, "1/0/0 a,1/0/0 a,1/0/1 b"},
		{[]error{lostLeader, endsAt("9")}, ErrUnknown, "1/0/0 a,1/0/0 a,1/1/0 b"},
		{[]error{broken, newEpoch}, ErrUnknown, "1/0/0 a,1/0/0 a,1/1/0 b"},
		{[]error{broken, newEpochAt("9")}, ErrConflict, "1/0/0 a,1/0/0 a,1/0/0 b"},
		{[]error{lostLeader, newEpochAt("0")}, ErrConflict, "1/0/0 a,1/0/0 a,1/0/0 b"},
	} {
		t.Run(fmt.Sprint(i), timeless(func(t *testing.T) {
			var batches seen
			var attempts atomic.Int32
			log := judging(&batches, func(context.Context, *batchEntry) error {
				if n := int(attempts.Add(1)); n <= len(c.answers) {
					return c.answers[n-1]
				}
				return nil
			})
			p := must(scripted(t, log).Producer(patience(t), "t", nil))
			_, err := p.CompareAndSet(patience(t), stateOfK, []byte("a"))
			if expectError(t, err, c.want); c.want == ErrConflict {
				expectError(t, err, ErrRefused)
			} else if errors.Is(err, ErrConflict) {
				t.Errorf("got %v", err)
			}
			must(p.CompareAndSet(patience(t), stateOfK, []byte("b")))
			batches.expect(t, strings.Split(c.batches, ",")...)
		}))
	}
}

func TestACompareAndSetHasItsConditionAndABatchOfItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var batches, conditions seen
		opened := make(chan struct{})
		log := judging(&batches, func(_ context.Context, e *batchEntry) error {
			<-opened
			conditions.add(e.SameKeys, e.GetExpectedOffset(), e.GetLeaderEpoch(),
				string(e.Records[0].Key), e.Records[0].Value == nil)
			return nil
		})
		ctx := patience(t)
		p := must(scripted(t, log).Producer(ctx, "t", nil))
		send := func(text string) { p.Partition(0).Send(ctx, rowRecord("x", []byte(text))) }
		for _, step := range []func(){
			func() { send("1") },
			func() { send("2") },
			func() { must(p.CompareAndDelete(ctx, stateOfK, Record{Key: []byte("j"), Value: []byte("3")})) },
			func() { send("4") },
		} {
			go step()
			synctest.Wait()
		}
		close(opened)
		expectError(t, p.Flush(ctx), nil)
		batches.expect(t, "1/0/0 1", "1/0/1 2", "1/0/2 3", "1/0/4 4")
		plain := "false 0 0 x false"
		conditions.expect(t, plain, plain, "true 5 3 k true", plain)
	})
}

func TestAStateOfAnotherTopicIsRefusedUnsent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := must(scripted(t, &scriptedLog{}).Producer(patience(t), "t", nil))
		restored := stateOfK
		restored.Next.TopicID++
		_, err := p.CompareAndDelete(patience(t), restored)
		expectError(t, err, ErrRefused, ErrTopicReplaced)
		_, err = p.CompareAndDelete(patience(t), KeyState{})
		expectError(t, err, ErrRefused, reasonError("INVALID_REQUEST"))
		_, err = p.CompareAndDelete(patience(t), stateOfK, value("no key"))
		expectError(t, err, ErrRefused, reasonError("INVALID_REQUEST"))
	})
}

func TestAFurtherKeyThatHashesElsewhereIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var batches seen
		log := judging(&batches, func(context.Context, *batchEntry) error { return nil })
		log.get = func(*pb.GetRequest) (*pb.GetResponse, error) { return &pb.GetResponse{}, nil }
		ctx, client := patience(t), scripted(t, log)
		p, hashed := must(client.Producer(ctx, "t", nil)), must(client.Get(ctx, "t", "21", nil))
		neighbour := 22
		for PartitionOfKey(fmt.Append(nil, neighbour), 100) != hashed.Partition {
			neighbour++
		}
		near, far := rowRecord(fmt.Sprint(neighbour), []byte("n")), rowRecord("abc", []byte("f"))
		must(p.CompareAndDelete(ctx, hashed, near))
		expectError(t, errorIn(p.CompareAndDelete(ctx, hashed, far)), ErrRefused)
		named := must(client.Get(ctx, "t", "21", &GetOptions{Partition: &hashed.Partition}))
		must(must(client.Producer(ctx, "t", nil)).CompareAndDelete(ctx, named, far))
		batches.expect(t, "1/0/0 n", "2/0/0 f")
	})
}

func TestAGetWarnsOnceOfEachProducerThatHashesByAnOldCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logs seen
		var added atomic.Uint32
		grow := grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, in, out any,
			to *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
		) error {
			err := invoke(ctx, method, in, out, to, options...)
			if described, ok := out.(*pb.DescribeTopicResponse); ok {
				described.Topic.PartitionCount += added.Load()
			}
			return err
		})
		log := judging(&seen{}, func(context.Context, *batchEntry) error { return nil })
		log.get = func(*pb.GetRequest) (*pb.GetResponse, error) { return &pb.GetResponse{}, nil }
		ctx := patience(t)
		nodes := network{}.serve(t, "first:1", plainServer(log))
		c := nodes.connect(t, grow, logTo(&logs, slog.LevelWarn))
		hashing := func() *Producer {
			p := must(c.Producer(ctx, "t", nil))
			must(p.Put(ctx, "k", nil))
			return p
		}
		expectWarnings := func(want int) {
			t.Helper()
			must(c.Get(ctx, "t", "k", nil))
			if got := logs.take(); len(got) != want {
				t.Errorf("got %v, want %d warnings", got, want)
			}
		}
		hashing()
		must(0, hashing().Close(ctx))
		must(must(c.Producer(ctx, "t", nil)).Partition(0).Put(ctx, "k", nil))
		expectWarnings(0)
		added.Add(1)
		hashing()
		expectWarnings(1)
		expectWarnings(0)
	})
}
