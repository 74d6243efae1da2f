package quorum

import "google.golang.org/grpc"

// settings holds the options that this package adds to those of gRPC.
type settings struct {
	systemCAs  bool
	tlsDir     string
	serverName string
	tokenFile  string
	direct     bool
	onRetry    func(error)
}

func (s settings) usesTLS() bool { return s.systemCAs || s.tlsDir != "" }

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
	return option{set: func(s *settings) { s.tokenFile = path }}
}

// WithDirect sends all calls to the given addresses, also while these nodes report that they are
// not ready. No other address is learnt. Use it for a peer port, or behind a tunnel.
func WithDirect() grpc.DialOption {
	return option{set: func(s *settings) { s.direct = true }}
}

// WithRetryHook lets a [Client] call the function with each failed attempt that it will repeat,
// for logs and metrics. The function runs on any goroutine and must not block. [Dial] ignores it.
func WithRetryHook(hook func(error)) grpc.DialOption {
	return option{set: func(s *settings) { s.onRetry = hook }}
}
