package quorum

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	tokenLife = time.Minute
	// A node takes no larger token.
	tokenBytesMax = 8 << 10
)

// tokenFile gives the token to every call of a connection, health checks included.
type tokenFile struct {
	path string

	mutex sync.Mutex
	token string
	// The file is read again from this time on.
	stale time.Time
}

func newTokenFile(path string) (*tokenFile, error) {
	token, err := readToken(path)
	if err != nil {
		return nil, fmt.Errorf("quorum: cannot use the token file: %w", err)
	}
	return &tokenFile{path: path, token: token, stale: time.Now().Add(tokenLife)}, nil
}

// readToken never puts the content of the file into an error.
func readToken(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, 2*tokenBytesMax))
	if err != nil {
		return "", err
	}
	token := strings.TrimSpace(string(text))
	if token == "" || len(token) > tokenBytesMax ||
		strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", fmt.Errorf("%s must hold one word of at most 8 KiB of printable ASCII", path)
	}
	return token, nil
}

func (*tokenFile) RequireTransportSecurity() bool { return true }

func (t *tokenFile) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if now := time.Now(); !now.Before(t.stale) {
		// While the file is being replaced, the old token counts, and each call looks again.
		if token, err := readToken(t.path); err == nil {
			t.token, t.stale = token, now.Add(tokenLife)
		}
	}
	return map[string]string{"authorization": "Bearer " + t.token}, nil
}

// note lets the next call read the file if the error is about the token. It reports whether the
// call may be sent again, which needs the node's promise that nothing was executed.
func (t *tokenFile) note(err error) (again bool) {
	if err == nil {
		return false
	}
	unauthenticated := status.Code(err) == codes.Unauthenticated
	if unauthenticated || Reason(err) == "CREDENTIAL_EXPIRED" {
		t.mutex.Lock()
		defer t.mutex.Unlock()
		t.stale = time.Time{}
	}
	return unauthenticated && errorInfo(err).GetMetadata()["outcome"] == "refused"
}

func (t *tokenFile) interceptCall(
	ctx context.Context, method string, request, answer any, connection *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	err := invoke(ctx, method, request, answer, connection, options...)
	if t.note(err) {
		err = invoke(ctx, method, request, answer, connection, options...)
		t.note(err)
	}
	return err
}

func (t *tokenFile) interceptStream(
	ctx context.Context, kind *grpc.StreamDesc, connection *grpc.ClientConn, method string,
	start grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	open := func() (grpc.ClientStream, error) {
		return start(ctx, kind, connection, method, options...)
	}
	first, err := open()
	if err != nil {
		return nil, err
	}
	stream := &tokenStream{ClientStream: first, token: t}
	if !kind.ClientStreams {
		stream.reopen = open
	}
	return stream, nil
}

// tokenStream watches how a stream ends. It repeats a stream with a single request once, if that is
// refused before its first answer. Stubs send that request before they return the stream.
type tokenStream struct {
	grpc.ClientStream
	token *tokenFile
	// Nil if the stream cannot be repeated any more.
	reopen  func() (grpc.ClientStream, error)
	request any
}

func (s *tokenStream) SendMsg(message any) error {
	if s.reopen != nil {
		s.request = message
	}
	return s.ClientStream.SendMsg(message)
}

func (s *tokenStream) RecvMsg(message any) error {
	err := s.ClientStream.RecvMsg(message)
	again := s.token.note(err)
	if s.reopen == nil {
		return err
	}
	reopen := s.reopen
	s.reopen = nil
	if !again {
		return err
	}
	second, err := reopen()
	if err != nil {
		return err
	}
	s.ClientStream = second
	// If the stream has ended, RecvMsg tells why.
	_ = second.SendMsg(s.request)
	_ = second.CloseSend()
	return s.RecvMsg(message)
}
