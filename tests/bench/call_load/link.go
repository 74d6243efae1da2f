package main

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"log"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	quorum "github.com/quorum-log/quorum/client/go"
)

const (
	// The defaults of HTTP/2.
	firstWindow, frameBytesMax, headerTableBytes = 65_535, 16_384, 4096
	receiveWindow                                = 1 << 30
	late                                         = "DeadlineExceeded"
)

type call struct {
	*request
	deadline time.Time
	// It gets an empty text for a success by the deadline.
	ended func(failure string)

	isOver bool
	// 0 while the call waits for a stream.
	stream uint32
	// The bytes of the body that have left, those that the server has added to the stream's window,
	// and those of the answer.
	sent, granted, received int
}

// A link is one connection. As in a gRPC client, a call waits for a stream and for its windows, and
// is cancelled at its deadline.
type link struct {
	mutex   *sync.Mutex
	address string
	wake    chan struct{}

	// The frames that the socket has not yet got.
	output  bytes.Buffer
	framer  *http2.Framer
	headers bytes.Buffer
	encoder *hpack.Encoder

	// The queues are in the order of the deadlines. They may hold calls that are over.
	all, waiting, sending []*call
	open                  map[uint32]*call
	nextStream            uint32

	streamsMax, streamWindow, window, unacknowledged int
}

func dial(address string, mutex *sync.Mutex) *link {
	socket, err := net.Dial("tcp", address)
	check(err)
	l := &link{mutex: mutex, address: address, wake: make(chan struct{}, 1), open: map[uint32]*call{},
		nextStream: 1, streamWindow: firstWindow, window: firstWindow}
	l.framer = http2.NewFramer(&l.output, bufio.NewReaderSize(socket, 1<<16))
	l.framer.ReadMetaHeaders = hpack.NewDecoder(headerTableBytes, nil)
	l.framer.SetReuseFrames()
	l.encoder = hpack.NewEncoder(&l.headers)
	l.output.WriteString(http2.ClientPreface)
	window := http2.Setting{ID: http2.SettingInitialWindowSize, Val: receiveWindow}
	check(l.framer.WriteSettings(window))
	check(l.framer.WriteWindowUpdate(0, receiveWindow))
	l.flush()
	go l.write(socket)
	go l.read()
	return l
}

func (l *link) flush() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

func (l *link) start(c *call) {
	l.all, l.waiting = append(l.all, c), append(l.waiting, c)
	l.flush()
}

func (l *link) end(c *call, failure string) {
	if c.stream != 0 && (failure == late || c.sent < len(c.body)) {
		check(l.framer.WriteRSTStream(c.stream, http2.ErrCodeCancel))
		l.flush()
	}
	c.isOver = true
	delete(l.open, c.stream)
	if time.Now().After(c.deadline) {
		failure = late
	}
	c.ended(failure)
}

func (l *link) expire(now time.Time) {
	for len(l.all) > 0 && (l.all[0].isOver || now.After(l.all[0].deadline)) {
		oldest := l.all[0]
		if l.all = l.all[1:]; !oldest.isOver {
			l.end(oldest, late)
		}
	}
}

func (l *link) write(socket net.Conn) {
	var frames []byte
	for range l.wake {
		l.mutex.Lock()
		l.sending = slices.DeleteFunc(l.sending, l.sendBody)
		l.openStreams()
		frames = append(frames[:0], l.output.Bytes()...)
		l.output.Reset()
		l.mutex.Unlock()
		if len(frames) > 0 {
			_, err := socket.Write(frames)
			check(err)
		}
	}
}

func (l *link) openStreams() {
	for ; len(l.waiting) > 0 && len(l.open) < l.streamsMax; l.waiting = l.waiting[1:] {
		c := l.waiting[0]
		left := time.Until(c.deadline)
		if c.isOver || left <= 0 {
			continue
		}
		l.headers.Reset()
		for _, field := range [...][2]string{{":method", "POST"}, {":scheme", "http"}, {":path", c.path},
			{":authority", l.address}, {"content-type", "application/grpc"}, {"te", "trailers"},
			{"grpc-timeout", strconv.FormatInt(left.Milliseconds()+1, 10) + "m"}} {
			check(l.encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]}))
		}
		c.stream, l.nextStream = l.nextStream, l.nextStream+2
		check(l.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: c.stream, EndHeaders: true,
			BlockFragment: l.headers.Bytes()}))
		if l.open[c.stream] = c; !l.sendBody(c) {
			l.sending = append(l.sending, c)
		}
	}
}

// sendBody sends what the windows allow, and says whether nothing is left.
func (l *link) sendBody(c *call) bool {
	for !c.isOver && c.sent < len(c.body) {
		size := min(len(c.body)-c.sent, frameBytesMax, l.window, l.streamWindow+c.granted-c.sent)
		if size <= 0 {
			return false
		}
		c.sent, l.window = c.sent+size, l.window-size
		check(l.framer.WriteData(c.stream, c.sent == len(c.body), c.body[c.sent-size:c.sent]))
	}
	return true
}

func (l *link) read() {
	for {
		frame, err := l.framer.ReadFrame()
		check(err)
		l.mutex.Lock()
		l.receive(frame, l.open[frame.Header().StreamID])
		if l.output.Len()+len(l.waiting)+len(l.sending) > 0 {
			l.flush()
		}
		l.mutex.Unlock()
	}
}

// receive gets no call for a frame of the connection, or of a stream that has been cancelled.
func (l *link) receive(frame http2.Frame, c *call) {
	switch frame := frame.(type) {
	case *http2.SettingsFrame:
		if !frame.IsAck() {
			l.adopt(frame)
		}
	case *http2.PingFrame:
		if !frame.IsAck() {
			check(l.framer.WritePing(true, frame.Data))
		}
	case *http2.WindowUpdateFrame:
		if frame.StreamID == 0 {
			l.window += int(frame.Increment)
		} else if c != nil {
			c.granted += int(frame.Increment)
		}
	case *http2.DataFrame:
		if l.unacknowledged += int(frame.Length); l.unacknowledged > receiveWindow/2 {
			check(l.framer.WriteWindowUpdate(0, uint32(l.unacknowledged)))
			l.unacknowledged = 0
		}
		if c != nil {
			c.received += len(frame.Data())
		}
	case *http2.MetaHeadersFrame:
		if c != nil && frame.StreamEnded() {
			l.end(c, failureOf(c, frame.Fields))
		}
	case *http2.RSTStreamFrame:
		if c != nil {
			l.end(c, "reset with "+frame.ErrCode.String())
		}
	case *http2.GoAwayFrame:
		log.Fatalf("%s has ended the connection: %v %s", l.address, frame.ErrCode, frame.DebugData())
	}
}

// adopt also lets the first streams open, which wait for the server's limit.
func (l *link) adopt(settings *http2.SettingsFrame) {
	if streams, found := settings.Value(http2.SettingMaxConcurrentStreams); found {
		l.streamsMax = int(streams)
	} else if l.streamsMax == 0 {
		l.streamsMax = math.MaxInt
	}
	if window, found := settings.Value(http2.SettingInitialWindowSize); found {
		l.streamWindow = int(window)
	}
	check(l.framer.WriteSettingsAck())
}

// failureOf returns Quorum's reason for an error, or else its code.
func failureOf(c *call, trailers []hpack.HeaderField) string {
	code := int(codes.Unknown)
	for _, field := range trailers {
		switch field.Name {
		case "grpc-status":
			var err error
			code, err = strconv.Atoi(field.Value)
			check(err)
		case "grpc-status-details-bin":
			encoded, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(field.Value, "="))
			check(err)
			var details statuspb.Status
			check(proto.Unmarshal(encoded, &details))
			if reason := quorum.Reason(status.ErrorProto(&details)); reason != "" {
				return reason
			}
		}
	}
	if codes.Code(code) != codes.OK {
		return codes.Code(code).String()
	}
	if c.received < c.answerBytesMin {
		log.Fatalf("%s has not found its key", c.path)
	}
	return ""
}
