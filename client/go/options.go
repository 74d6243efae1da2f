package quorum

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"

	"google.golang.org/grpc"
)

// settings holds the options that this package adds to those of gRPC.
type settings struct {
	systemCAs  bool
	tlsDir     string
	serverName string
	tlsConfig  *tls.Config
	token      func() (string, error)
	// The name of the option that has set the token, for errors.
	tokenOption string
	direct      bool
	onRetry     func(error)
	logger      *slog.Logger
}

func (s settings) usesTLS() bool { return s.systemCAs || s.tlsDir != "" || s.tlsConfig != nil }

// option is a grpc.DialOption that gRPC ignores.
type option struct {
	grpc.EmptyDialOption
	set func(*settings)
}

func settingsOf(options []grpc.DialOption) settings {
	var s settings
	for _, candidate := range options {
		if own, ok := candidate.(option); ok {
			own.set(&s)
		}
	}
	return s
}

// WithTLS connects with TLS. It trusts the CAs of the system, unless [WithTLSDir] names a directory
// with a ca.crt.
func WithTLS() grpc.DialOption {
	return option{set: func(s *settings) { s.systemCAs = true }}
}

// WithTLSDir connects with TLS, and trusts the CAs in the file ca.crt of the directory. If the
// directory has tls.crt and tls.key, they are the caller's certificate. The files are read again
// for each new connection. While they are damaged, the last good ones count. An empty name changes
// nothing, so the value of a flag can be passed as it is.
func WithTLSDir(dir string) grpc.DialOption {
	return option{set: func(s *settings) { s.tlsDir = dir }}
}

// WithTLSConfig connects with TLS, and takes the CAs and the caller's certificate from memory. For
// a certificate that is renewed, set GetClientCertificate. It cannot be combined with [WithTLSDir].
// Nil changes nothing.
func WithTLSConfig(config *tls.Config) grpc.DialOption {
	config = config.Clone()
	return option{set: func(s *settings) { s.tlsConfig = config }}
}

// WithTLSServerName names the DNS name, IP address or URI that the certificate of each node must
// have. By default, or if the name is empty, that is the host in the node's address.
func WithTLSServerName(name string) grpc.DialOption {
	return option{set: func(s *settings) { s.serverName = name }}
}

// WithTokenFile sends the static token or the JWT in the file with every call, which needs TLS. The
// file is read again each minute, and after a node has refused the token or has ended a stream
// because it expired. A call that fails with UNAUTHENTICATED is sent once more, except for streams
// of requests, which only their caller can repeat. An empty path changes nothing.
func WithTokenFile(path string) grpc.DialOption {
	if path == "" {
		return grpc.EmptyDialOption{}
	}
	return withToken("WithTokenFile", func() (string, error) { return readTokenFile(path) })
}

func withToken(name string, read func() (string, error)) grpc.DialOption {
	return option{set: func(s *settings) { s.token, s.tokenOption = read, name }}
}

// WithToken is like [WithTokenFile] for a token that never changes. An empty one changes nothing.
func WithToken(token string) grpc.DialOption {
	if token == "" {
		return grpc.EmptyDialOption{}
	}
	return withToken("WithToken", func() (string, error) { return parseToken("the token", token) })
}

// WithTokenFunc is like [WithTokenFile], and calls the function instead of reading a file. All
// calls wait for it, so it should return a token that it already has. If it fails after its first
// call, the last token stays in use.
func WithTokenFunc(get func() (string, error)) grpc.DialOption {
	return withToken("WithTokenFunc", func() (string, error) {
		if get == nil {
			return "", errors.New("the function is nil")
		}
		text, err := get()
		if err != nil {
			return "", fmt.Errorf("cannot get a token: %w", err)
		}
		return parseToken("the token", text)
	})
}

// WithDirect sends all calls to the given addresses, also while these nodes report that they are
// not ready. No other address is discovered. Use it for a peer port, or behind a tunnel.
func WithDirect() grpc.DialOption {
	return option{set: func(s *settings) { s.direct = true }}
}

// WithLogger replaces [slog.Default] for a [Client]. Each retry is logged at the level Debug, an
// outage at Warn, and a shard that fails or hangs at Error. [Dial] ignores it.
func WithLogger(logger *slog.Logger) grpc.DialOption {
	return option{set: func(s *settings) { s.logger = logger }}
}

// WithRetryHook lets a [Client] call the function with each failed attempt that it will repeat,
// for metrics. The function runs on any goroutine and must not block. [Dial] ignores it.
func WithRetryHook(hook func(error)) grpc.DialOption {
	return option{set: func(s *settings) { s.onRetry = hook }}
}
