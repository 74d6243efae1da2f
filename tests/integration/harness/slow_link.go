// A TCP proxy that gives connections a round-trip time, because many kernels lack netem.
//
//	slow_link RTT_MS LISTEN=TARGET...
//
// LISTEN and TARGET are HOST:PORT. A node advertises LISTEN, and listens at TARGET. The program
// prints "ready" when it listens, and runs until it is killed. It needs only the standard library.
//
// The link loses nothing, and has no bandwidth limit and no slow start. If the target is down, the
// proxy accepts a connection and closes it.
package main

import (
	"bytes"
	"fmt"
	"log"
	"net"
	"os"
	"runtime"
	"strings"
	"syscall"
	"time"
	"unsafe"
)

// One direction of a connection holds at most so many reads of at most so many bytes.
const piecesMax, pieceBytesMax = 4096, 256 << 10

type piece struct {
	data []byte
	due  time.Time
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// An alarm is a timerfd. The timers of an idle Go program are up to a millisecond late.
type alarm struct {
	descriptor uintptr
	file       *os.File
}

func newAlarm() alarm {
	const monotonic = 1
	descriptor, _, errno := syscall.RawSyscall(syscall.SYS_TIMERFD_CREATE, monotonic,
		syscall.O_NONBLOCK, 0)
	if errno != 0 {
		log.Fatal("timerfd_create: ", errno)
	}
	return alarm{descriptor, os.NewFile(descriptor, "timerfd")}
}

func (a alarm) await(due time.Time) {
	left := time.Until(due)
	if left <= 0 {
		return
	}
	// The first time is the interval of a repeating timer.
	times := [2]syscall.Timespec{1: syscall.NsecToTimespec(left.Nanoseconds())}
	if _, _, errno := syscall.RawSyscall6(syscall.SYS_TIMERFD_SETTIME, a.descriptor, 0,
		uintptr(unsafe.Pointer(&times)), 0, 0, 0); errno != 0 {
		log.Fatal("timerfd_settime: ", errno)
	}
	var expirations [8]byte
	must(a.file.Read(expirations[:]))
}

// carry delays the bytes of one direction, and also their end.
func carry(source, sink net.Conn, delay time.Duration) {
	pieces := make(chan piece, piecesMax)
	go func() {
		defer close(pieces)
		buffer := make([]byte, pieceBytesMax)
		for {
			size, err := source.Read(buffer)
			pieces <- piece{bytes.Clone(buffer[:size]), time.Now().Add(delay)}
			if err != nil {
				return
			}
		}
	}()
	timer := newAlarm()
	defer timer.file.Close()
	for next := range pieces {
		timer.await(next.due)
		if _, err := sink.Write(next.data); err != nil {
			source.Close()
		}
	}
	_ = sink.(*net.TCPConn).CloseWrite()
}

func serve(near net.Conn, target string, delay time.Duration) {
	defer near.Close()
	far, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer far.Close()
	returned := make(chan struct{})
	go func() {
		carry(far, near, delay)
		close(returned)
	}()
	carry(near, far, delay)
	<-returned
}

func main() {
	const usage = "usage: slow_link RTT_MS LISTEN=TARGET..."
	if len(os.Args) < 3 {
		log.Fatal(usage)
	}
	roundTrip, err := time.ParseDuration(os.Args[1] + "ms")
	if err != nil || roundTrip < 0 {
		log.Fatal(usage)
	}
	// One thread is enough, and saves the wake-ups of others.
	runtime.GOMAXPROCS(1)
	for _, pair := range os.Args[2:] {
		address, target, found := strings.Cut(pair, "=")
		if !found {
			log.Fatal(usage)
		}
		listener := must(net.Listen("tcp", address))
		go func() {
			for {
				go serve(must(listener.Accept()), target, roundTrip/2)
			}
		}()
	}
	fmt.Println("ready")
	select {}
}
