package quorum

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

const nodeURI = "urn:quorum:test:node:1"

// issue makes a certificate with the names of a node. Without a CA it makes a CA.
func issue(name string, ca *tls.Certificate) *tls.Certificate {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	form := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: ca == nil, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		DNSNames: []string{"quorum"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		URIs: []*url.URL{must(url.Parse(nodeURI))},
	}
	if ca == nil {
		ca = &tls.Certificate{Leaf: form, PrivateKey: key}
	}
	der := must(x509.CreateCertificate(rand.Reader, form, ca.Leaf, key.Public(), ca.PrivateKey))
	return &tls.Certificate{
		Certificate: [][]byte{der}, PrivateKey: key, Leaf: must(x509.ParseCertificate(der))}
}

func write(dir, name, text string) string {
	path := filepath.Join(dir, name)
	return must(path, os.WriteFile(path, []byte(text), 0o600))
}

// writeTLS fills a TLS directory. The caller's own certificate may be nil.
func writeTLS(dir string, ca, own *tls.Certificate) string {
	put := func(name, kind string, der []byte) {
		write(dir, name, string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})))
	}
	put("ca.crt", "CERTIFICATE", ca.Leaf.Raw)
	if own != nil {
		put("tls.crt", "CERTIFICATE", own.Leaf.Raw)
		put("tls.key", "PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(own.PrivateKey)))
	}
	return dir
}

func secureServer(ca *tls.Certificate, log *scriptedLog, more ...grpc.ServerOption) *grpc.Server {
	config := &tls.Config{
		Certificates: []tls.Certificate{*issue("node", ca)}, ClientAuth: tls.RequestClientCert}
	server := grpc.NewServer(append(more, grpc.Creds(credentials.NewTLS(config)))...)
	pb.RegisterLogServiceServer(server, log)
	healthpb.RegisterHealthServer(server, healthOf(healthpb.HealthCheckResponse_SERVING))
	return server
}

func healthOf(state healthpb.HealthCheckResponse_ServingStatus) *health.Server {
	server := health.NewServer()
	server.SetServingStatus("quorum.v1.LogService", state)
	return server
}

func dialStub(t *testing.T, nodes string, options ...grpc.DialOption) pb.LogServiceClient {
	connection := must(Dial(nodes, options...))
	t.Cleanup(func() { connection.Close() })
	return pb.NewLogServiceClient(connection)
}

func tokenOf(ctx context.Context) string {
	return strings.Join(metadata.ValueFromIncomingContext(ctx, "authorization"), "+")
}

// whoami answers with the common name of the caller's certificate.
func whoami(ctx context.Context, _ *pb.AppendRequest) (*pb.AppendResponse, error) {
	caller, _ := peer.FromContext(ctx)
	if info, ok := caller.AuthInfo.(credentials.TLSInfo); ok && len(info.State.PeerCertificates) > 0 {
		return &pb.AppendResponse{Warning: &info.State.PeerCertificates[0].Subject.CommonName}, nil
	}
	return &pb.AppendResponse{Warning: new("anonymous")}, nil
}

func TestHandshakesSucceedOrNameTheirFault(t *testing.T) {
	ca := issue("ca", nil)
	node := serve(t, secureServer(ca, &scriptedLog{append: whoami}))
	trusting := WithTLSDir(writeTLS(t.TempDir(), ca, nil))
	alice := WithTLSDir(writeTLS(t.TempDir(), ca, issue("alice", ca)))
	stranger := WithTLSDir(writeTLS(t.TempDir(), issue("other", nil), nil))
	byName := "dns:///" + strings.Replace(node, "127.0.0.1", "localhost", 1)
	for _, c := range []struct {
		node, serverName string
		trust            grpc.DialOption
		want             string
	}{
		{node, "", trusting, "anonymous"},
		{node, "", alice, "alice"},
		{byName, "quorum", alice, "alice"},
		{node, nodeURI, alice, "alice"},
		{byName, "", alice, "not localhost; pass one of its names to WithTLSServerName"},
		{node, "other", alice, "WithTLSServerName"},
		{node, nodeURI + "0", alice, "WithTLSServerName"},
		{node, "", stranger, "the cluster's CA"},
		{node, nodeURI, stranger, "the cluster's CA"},
		{node, "", WithTLS(), "the cluster's CA"},
		{serve(t, grpc.NewServer()), "", alice, "without TLS"},
	} {
		list := must(parseNodes(c.node, nil))
		list.lookUp = func(context.Context, string) ([]string, error) {
			return []string{"127.0.0.1"}, nil
		}
		connection, _, err := dial(list, []grpc.DialOption{c.trust, WithTLSServerName(c.serverName)})
		must(0, err)
		answer, err := pb.NewLogServiceClient(connection).Append(
			patience(t), &pb.AppendRequest{}, grpc.WaitForReady(false))
		if got := fmt.Sprint(answer.GetWarning(), err); !strings.Contains(got, c.want) {
			t.Errorf("%s as %q: got %s, want %s", c.node, c.serverName, got, c.want)
		}
		connection.Close()
	}
}

func TestEachConnectionGetsTheLastGoodFiles(t *testing.T) {
	ca, nextCA := issue("ca", nil), issue("next", nil)
	dir := writeTLS(t.TempDir(), ca, issue("first", ca))
	transport := must(newReloadingTLS(settings{tlsDir: dir}))
	node := serve(t, secureServer(nextCA, &scriptedLog{append: whoami}))
	expect := func(want string) {
		t.Helper()
		stub := dialStub(t, node, WithTLS(), grpc.WithTransportCredentials(transport))
		answer, err := stub.Append(patience(t), &pb.AppendRequest{}, grpc.WaitForReady(false))
		if got := fmt.Sprint(answer.GetWarning(), err); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	expect("unknown authority")
	writeTLS(dir, nextCA, issue("second", nextCA))
	expect("second")
	write(dir, "tls.key", "")
	expect("second")
	must(0, os.Remove(filepath.Join(dir, "tls.key")))
	must(0, os.Remove(filepath.Join(dir, "tls.crt")))
	expect("second")
}

func TestDialRefusesFilesThatItCannotUse(t *testing.T) {
	ca := issue("ca", nil)
	damaged := func(name, text string) grpc.DialOption {
		dir := writeTLS(t.TempDir(), ca, issue("alice", ca))
		write(dir, name, text)
		return WithTLSDir(dir)
	}
	token := func(text string) grpc.DialOption {
		return WithTokenFile(write(t.TempDir(), "token", text))
	}
	for want, options := range map[string][]grpc.DialOption{
		"absent: no such":     {WithTLS(), WithTLSDir(filepath.Join(t.TempDir(), "absent"))},
		"ca.crt: no such":     {WithTLSDir(t.TempDir())},
		"ca.crt has no":       {damaged("ca.crt", "text")},
		"tls.key":             {damaged("tls.key", "")},
		"needs WithTLS":       {token("secret")},
		"must hold":           {WithTLS(), token("\n")},
		"one token":           {WithTLS(), token("secret\nsecret")},
		"16 KiB":              {WithTLS(), token(strings.Repeat("secret", 3000))},
		"use the token file:": {WithTLS(), WithTokenFile(t.TempDir())},
	} {
		_, err := Dial("127.0.0.1:1", options...)
		if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "secret") {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestTokenIsReadAgainEachMinute(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		option := WithTokenFile(write(dir, "token", "a\n"))
		file := must(newTokenSource(settingsOf([]grpc.DialOption{option}).token))
		expect := func(after time.Duration, text, want string) {
			t.Helper()
			write(dir, "token", text)
			time.Sleep(after)
			if got := must(file.GetRequestMetadata(t.Context()))["authorization"]; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		expect(59*time.Second, "b", "Bearer a")
		expect(time.Second, "b", "Bearer b")
		expect(time.Minute, "", "Bearer b")
		expect(0, "c", "Bearer c")
	})
}

// seen collects texts from the goroutines of a server.
type seen struct {
	mutex sync.Mutex
	texts []string
}

func (s *seen) add(values ...any) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.texts = append(s.texts, strings.TrimSpace(fmt.Sprintln(values...)))
}

func (s *seen) expect(t *testing.T, want ...string) {
	t.Helper()
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if !slices.Equal(s.texts, want) {
		t.Errorf("got %q, want %q", s.texts, want)
	}
	s.texts = nil
}

func TestRefusedTokenIsReadAgainForOneRetry(t *testing.T) {
	ca := issue("ca", nil)
	var calls, streams seen
	log := &scriptedLog{}
	log.append = func(ctx context.Context, _ *pb.AppendRequest) (*pb.AppendResponse, error) {
		calls.add(tokenOf(ctx))
		switch tokenOf(ctx) {
		case "Bearer good":
			return &pb.AppendResponse{}, nil
		case "Bearer late":
			return nil, nodeError(codes.Unauthenticated, "UNAUTHENTICATED")
		}
		return nil, refusal(codes.Unauthenticated, "UNAUTHENTICATED")
	}
	watch := func(
		service any, s grpc.ServerStream, _ *grpc.StreamServerInfo, run grpc.StreamHandler,
	) error {
		streams.add(tokenOf(s.Context()))
		return run(service, s)
	}
	dir := writeTLS(t.TempDir(), ca, nil)
	stub := dialStub(t, serve(t, secureServer(ca, log, grpc.StreamInterceptor(watch))),
		WithTLSDir(dir), WithTokenFile(write(dir, "token", "old")))
	call := func(token string, want codes.Code, attempts ...string) {
		t.Helper()
		write(dir, "token", token)
		if _, err := stub.Append(patience(t), &pb.AppendRequest{}); status.Code(err) != want {
			t.Errorf("got %v, want %v", err, want)
		}
		calls.expect(t, attempts...)
	}
	call("bad", codes.Unauthenticated, "Bearer old", "Bearer bad")
	streams.expect(t, "Bearer old") // The health check.
	// Without the promise "refused", the append may be in the log.
	call("late", codes.Unauthenticated, "Bearer late")
	call("good", codes.OK, "Bearer good")
}

func TestFollowResumesWithTheNextToken(t *testing.T) {
	ca := issue("ca", nil)
	dir := writeTLS(t.TempDir(), ca, nil)
	var requests seen
	unauthenticated := refusal(codes.Unauthenticated, "UNAUTHENTICATED")
	log := &scriptedLog{tail: func(request *pb.TailRequest, stream pb.LogService_TailServer) error {
		token := strings.TrimPrefix(tokenOf(stream.Context()), "Bearer ")
		requests.add(token, request.GetOffset())
		switch token {
		case "refused":
			write(dir, "token", "expiring")
		case "expiring":
			_ = stream.Send(recordAt(0, "a", ""))
			write(dir, "token", "revoked")
			return nodeError(codes.Unavailable, "CREDENTIAL_EXPIRED")
		case "revoked":
			_ = stream.Send(recordAt(1, "b", ""))
			write(dir, "token", "bad")
		}
		return unauthenticated
	}}
	stub := dialStub(t, serve(t, secureServer(ca, log)),
		WithTLSDir(dir), WithTokenFile(write(dir, "token", "refused")))
	keys := ""
	err := Follow(patience(t), stub, "t", 0, 0, func(_ int64, record *pb.Record) bool {
		keys += string(record.Key)
		return true
	})
	if keys != "ab" || Reason(err) != "UNAUTHENTICATED" {
		t.Errorf("got %q and %v", keys, err)
	}
	requests.expect(t, "refused 0", "expiring 0", "revoked 1", "bad 2", "bad 2")
}

func TestDirectCallsReachANodeThatIsNotReady(t *testing.T) {
	server := grpc.NewServer()
	pb.RegisterLogServiceServer(server, &scriptedLog{append: whoami})
	healthpb.RegisterHealthServer(server, healthOf(healthpb.HealthCheckResponse_NOT_SERVING))
	node, ctx, now := serve(t, server), patience(t), grpc.WaitForReady(false)
	if _, err := dialStub(t, node).Append(ctx, &pb.AppendRequest{}, now); !IsRetryable(err) {
		t.Errorf("without WithDirect: %v", err)
	}
	if _, err := dialStub(t, node, WithDirect()).Append(ctx, &pb.AppendRequest{}, now); err != nil {
		t.Error(err)
	}
}
