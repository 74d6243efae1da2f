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
	// The limit of a node for all headers of a call.
	tokenBytesMax = 16 << 10
)

// tokenSource gives the token to every call of a connection, health checks included.
type tokenSource struct {
	read func() (string, error)

	mutex sync.Mutex
	token string
	// The token is read again from this time on.
	stale time.Time
}

func newTokenSource(read func() (string, error)) (*tokenSource, error) {
	token, err := read()
	if err != nil {
		return nil, err
	}
	return &tokenSource{read: read, token: token, stale: time.Now().Add(tokenLife)}, nil
}

func readTokenFile(path string) (token string, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("cannot use the token file: %w", err)
		}
	}()
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, 2*tokenBytesMax))
	if err != nil {
		return "", err
	}
	return parseToken(path, string(text))
}

// parseToken never puts the text into an error.
func parseToken(origin, text string) (string, error) {
	token := strings.TrimSpace(text)
	if token == "" || len(token) > tokenBytesMax ||
		strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", fmt.Errorf("%s must hold one token of at most 16 KiB of printable ASCII", origin)
	}
	return token, nil
}

func (*tokenSource) RequireTransportSecurity() bool { return true }

func (t *tokenSource) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if now := time.Now(); !now.Before(t.stale) {
		// While a file is being replaced, the old token counts, and each call looks again.
		if token, err := t.read(); err == nil {
			t.token, t.stale = token, now.Add(tokenLife)
		}
	}
	return map[string]string{"authorization": "Bearer " + t.token}, nil
}

// note lets the next call read the token again if the error is about the token. It reports whether
// the call may be sent again, which needs the node's promise that nothing was executed.
func (t *tokenSource) note(err error) (again bool) {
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

func (t *tokenSource) interceptCall(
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

func (t *tokenSource) interceptStream(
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
	token *tokenSource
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
