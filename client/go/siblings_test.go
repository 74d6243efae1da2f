package quorum

// One name with two addresses, of which the first has a node that cannot serve.

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/resolver"
)

func credentialsOfLocalhost(ca *tls.Certificate) grpc.ServerOption {
	own := issue("node", ca)
	own.Leaf.DNSNames, own.Leaf.IPAddresses = []string{"localhost"}, nil
	own.Certificate[0] = must(
		x509.CreateCertificate(rand.Reader, own.Leaf, ca.Leaf, own.Leaf.PublicKey, ca.PrivateKey))
	own.Leaf = nil
	return grpc.Creds(credentials.NewServerTLSFromCert(own))
}

// authority answers with the name by which the client has called.
func authority(ctx context.Context, _ *pb.AppendRequest) (*pb.AppendResponse, error) {
	return &pb.AppendResponse{Warning: &metadata.ValueFromIncomingContext(ctx, ":authority")[0]}, nil
}

func TestAClientPassesTheBadAddressOfAName(t *testing.T) {
	ca := issue("ca", nil)
	for _, c := range []struct{ frozen, secure bool }{{}, {true, false}, {false, true}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			var forServer []grpc.ServerOption
			var forClient []grpc.DialOption
			if c.secure {
				forServer = append(forServer, credentialsOfLocalhost(ca))
				forClient = append(forClient, WithTLSDir(writeTLS(t.TempDir(), ca, nil)))
			}
			start := func(at net.Listener, health healthpb.HealthCheckResponse_ServingStatus) {
				server := grpc.NewServer(forServer...)
				pb.RegisterAdminServiceServer(server, scriptedAdmin{})
				pb.RegisterLogServiceServer(server, &scriptedLog{append: authority})
				healthpb.RegisterHealthServer(server, healthOf(health))
				go func() { _ = server.Serve(at) }()
				t.Cleanup(server.Stop)
			}
			bad := must(net.Listen("tcp", "127.0.0.1:0"))
			defer bad.Close()
			_, port, _ := net.SplitHostPort(bad.Addr().String())
			good, err := net.Listen("tcp", "127.0.0.2:"+port)
			if err != nil {
				t.Skip("this machine has no second loopback address: ", err)
			}
			if start(good, healthpb.HealthCheckResponse_SERVING); !c.frozen {
				start(bad, healthpb.HealthCheckResponse_NOT_SERVING)
			}
			name := "localhost:" + port
			list := must(parseNodes(name, nil))
			list.lookUp = func(context.Context, string) ([]string, error) {
				return []string{"127.0.0.1", "127.0.0.2"}, nil
			}
			client := must(connect(patience(t), name, list, forClient))
			defer client.Close()
			expectEqual(t, must(client.log.Append(patience(t), &pb.AppendRequest{})).GetWarning(), name)
		})
	}
}

func TestOnlyAStuckClientWithoutADialerGetsSiblings(t *testing.T) {
	dialer := func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }
	for want, options := range map[string]resolver.BuildOptions{
		"[many:1 one:1 127.0.0.2:1 [::1]:1]": {}, "[many:1 one:1]": {Dialer: dialer},
	} {
		synctest.Test(t, func(t *testing.T) {
			stuck := make(chan struct{}, 1)
			list := nodeList{single: []string{"many:1", "one:1"}, stuck: stuck}
			list.lookUp = func(_ context.Context, host string) ([]string, error) {
				return map[string][]string{"many": {"127.0.0.2", "::1"}, "one": {"127.0.0.3"}}[host], nil
			}
			recorded := recordedStates{states: make(chan string, 9)}
			defer must(list.Build(resolver.Target{}, recorded, options)).Close()
			got := <-recorded.states
			expectEqual(t, got, "[many:1 one:1]")
			stuck <- struct{}{}
			if time.Sleep(time.Millisecond); len(recorded.states) > 0 {
				got = <-recorded.states
			}
			expectEqual(t, got, want)
		})
	}
}
