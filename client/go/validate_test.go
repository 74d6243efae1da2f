package quorum

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"iter"
	"math"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
)

func errorIn[T any](_ T, err error) error { return err }

func firstError[T any](values iter.Seq2[T, error]) error {
	for _, err := range values {
		return err
	}
	return nil
}

func expectNamed(t *testing.T, option string, errs ...error) {
	t.Helper()
	for i, err := range errs {
		if err == nil || !strings.Contains(err.Error(), option) {
			t.Errorf("value %d of %s: got %v", i, option, err)
		}
	}
}

func TestConnectNamesEachBadOptionAndDialsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dialer := grpc.WithContextDialer(func(_ context.Context, address string) (net.Conn, error) {
			t.Errorf("%s was dialled", address)
			return nil, io.EOF
		})
		with := func(options ...grpc.DialOption) error {
			return errorIn(Connect(t.Context(), "a:1", append(options, dialer)...))
		}
		for _, nodes := range []string{"", " ", "a:1,", "a:", "a:1 b:2"} {
			expectNamed(t, "list of nodes", errorIn(Connect(t.Context(), nodes, dialer)))
		}
		// A dialer could use these.
		for _, nodes := range []string{"127.0.0.1:0", "127.0.0.1:-1,127.0.0.1:65536"} {
			_, err := Connect(t.Context(), nodes, WithDirect(), WithToken(""))
			expectNamed(t, "list of nodes", err)
		}
		failing := func() (string, error) { return "", errors.ErrUnsupported }
		expectNamed(t, "an option is nil", with(WithDirect(), nil))
		expectNamed(t, "WithTLSDir", with(WithTLSDir("missing")), with(WithTLSDir(t.TempDir())),
			with(WithTLSDir("\x00")), with(WithTLSDir("."), WithTLSConfig(&tls.Config{})))
		expectNamed(t, "WithTLSServerName", with(WithTLSServerName("a")))
		expectNamed(t, "WithToken", with(WithToken("t")), with(WithTLS(), WithToken("two\nlines")),
			with(WithTLS(), WithToken(strings.Repeat("x", 1<<20))))
		expectNamed(t, "WithTokenFile", with(WithTokenFile("go.mod")),
			with(WithTLS(), WithTokenFile("missing")), with(WithTLS(), WithTokenFile(".")),
			with(WithTLS(), WithTokenFile("go.mod")))
		expectNamed(t, "WithTokenFunc", with(WithTLS(), WithTokenFunc(nil)),
			with(WithTLS(), WithTokenFunc(failing)))
	})
}

// withSilentClient fails the test if the client begins a call.
func withSilentClient(t *testing.T, test func(*testing.T, context.Context, *Client)) {
	synctest.Test(t, func(t *testing.T) {
		var connected atomic.Bool
		began := func(method string) {
			if connected.Load() {
				t.Errorf("%s was called", method)
			}
		}
		c := network{}.serve(t, "first:1", plainServer(&scriptedLog{})).connect(t,
			// Nil and empty mean the default in these.
			WithLogger(nil), WithRetryHook(nil), WithTLSConfig(nil), WithTLSDir(""), WithToken(""),
			grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, in, out any,
				to *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
			) error {
				began(method)
				return invoke(ctx, method, in, out, to, options...)
			}),
			grpc.WithChainStreamInterceptor(func(_ context.Context, _ *grpc.StreamDesc,
				_ *grpc.ClientConn, method string, _ grpc.Streamer, _ ...grpc.CallOption,
			) (grpc.ClientStream, error) {
				began(method)
				return nil, invalid("unexpected")
			}))
		connected.Store(true)
		test(t, patience(t), c)
	})
}

func idle(context.Context, *Shard) error { return nil }

func TestBadOptionsOfWritersAreNamedAndNothingIsSent(t *testing.T) {
	withSilentClient(t, func(t *testing.T, ctx context.Context, c *Client) {
		for o, option := range map[ProducerOptions]string{
			{BufferBytes: -1}: "BufferBytes", {Timeout: -1}: "Timeout",
			{BatchBytes: -1}: "BatchBytes", {BatchBytes: 4<<20 + 1}: "BatchBytes",
		} {
			expectNamed(t, "ProducerOptions."+option, errorIn(c.Producer(ctx, "t", &o)),
				errorIn(c.NamedProducer(ctx, "t", 0, "n", &o)),
				c.LeadWith(ctx, "t", &LeadOptions{Producer: o}, idle))
		}
		for _, name := range []string{"", "\xFF", strings.Repeat("x", 256)} {
			expectNamed(t, "the name", errorIn(c.NamedProducer(ctx, "t", 0, name, nil)))
		}
		for _, config := range []map[string]string{{"\xFF": "1"}, {"retention.ms": "\xFF"}} {
			expectNamed(t, "Config", c.CreateTopic(ctx, "t", &TopicOptions{Config: config}))
			expectNamed(t, "config", errorIn(c.AlterTopic(ctx, "t", config)))
		}
		machine := func(o MachineOptions) error { return errorIn(c.Machine(ctx, "t", 0, &journal{}, &o)) }
		expectNamed(t, "SnapshotBytes", machine(MachineOptions{SnapshotBytes: -1}))
		expectNamed(t, "TempDir", machine(MachineOptions{TempDir: "missing"}))
		expectNamed(t, "the state", errorIn(c.Machine(ctx, "t", 0, nil, nil)))
	})
}

func TestBadOptionsOfReadersAreNamedAndNothingIsSent(t *testing.T) {
	withSilentClient(t, func(t *testing.T, ctx context.Context, c *Client) {
		for _, at := range []Position{{Offset: -1}, {Offset: math.MaxInt64}, {LastEpoch: -1}} {
			o, many := &TailOptions{Start: From(at)}, c.TailMany()
			many.Add("t", 0, o)
			expectNamed(t, "Start", firstError(c.Tail(ctx, "t", 0, o)), firstError(many.All(ctx)))
			saved := &TableOptions{Saved: TableState{Position: at}}
			expectNamed(t, "Saved", errorIn(c.Table(ctx, "t", 0, saved)))
		}
		expectNamed(t, "BytesMax", errorIn(c.Table(ctx, "t", 0, &TableOptions{BytesMax: -1})))
	})
}

func TestBadOptionsOfGroupsAreNamedAndNothingIsSent(t *testing.T) {
	withSilentClient(t, func(t *testing.T, ctx context.Context, c *Client) {
		for _, text := range []string{"\xFF", strings.Repeat("x", 1025)} {
			expectNamed(t, "Group", c.LeadWith(ctx, "t", &LeadOptions{Group: text}, idle))
			expectNamed(t, "Member", c.LeadWith(ctx, "t", &LeadOptions{Member: text}, idle))
			expectNamed(t, "Address", c.LeadWith(ctx, "t", &LeadOptions{Address: text}, idle))
			expectNamed(t, "the topic", c.Lead(ctx, text, idle))
			expectNamed(t, "the group", errorIn(c.Owners(ctx, "t", text)),
				firstError(c.WatchOwners(ctx, "t", text)))
		}
		expectNamed(t, "work", c.Lead(ctx, "t", nil))
	})
}

// A member learns these options only when it needs the table.
func TestBadOptionsOfAShardsTableEndLead(t *testing.T) {
	bad := func(uint32) TableOptions { return TableOptions{BytesMax: -1} }
	leadTest(t, &LeadOptions{Table: bad, RestartOnError: true}, func(t *testing.T, l *leading) {
		l.say(`alive {number: 1}`)
		l.say(grantOf(10, 0))
		l.end(nil)
		expectNamed(t, "BytesMax", <-l.result)
		if l.expectCalls(0); len(l.manys) > 0 {
			t.Error("the table was read")
		}
	})
}
