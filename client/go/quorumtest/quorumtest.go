// Package quorumtest runs a real Quorum node for tests, with `quorumd dev`.
//
//	func TestOrders(t *testing.T) {
//		client := quorumtest.Start(t).Connect(t)
//
// The environment variable QUORUMD names the program. Without it, PATH must have quorumd.
package quorumtest

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
	"google.golang.org/grpc"
)

const (
	// The longest wait for a start or a stop.
	patience    = time.Minute
	logBytesMax = 64 << 10
)

// Node is a cluster of one node on a free port of 127.0.0.1. Its data go when it stops.
type Node struct {
	// Address is HOST:PORT, for [quorum.Connect].
	Address string

	stop context.CancelFunc
	// Closed when the process has ended, and err is set.
	ended chan struct{}
	err   error
	log   lastBytes
}

// Start runs a node until the test ends. It shows the node's log if the test fails. The flags are
// those of `quorumd dev`, such as "--data-dir=DIR" for data that outlive the node.
func Start(t testing.TB, flags ...string) *Node {
	t.Helper()
	node, err := Run(t.Context(), flags...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Stop(); err != nil {
			t.Error(err)
		} else if log := node.log.String(); t.Failed() && log != "" {
			t.Logf("the log of quorumd:\n%s", log)
		}
	})
	return node
}

// Run is like [Start] for code without a test, such as TestMain. The context limits only the start.
// The caller must stop the node. On Linux it also stops if the caller's process dies.
func Run(ctx context.Context, flags ...string) (*Node, error) {
	program, err := exec.LookPath(cmp.Or(os.Getenv("QUORUMD"), "quorumd"))
	if err != nil {
		return nil, fmt.Errorf("quorumtest: add quorumd to PATH, or set QUORUMD: %w", err)
	}
	life, stop := context.WithCancel(context.Background())
	node := &Node{stop: stop, ended: make(chan struct{})}
	words := append([]string{"dev", "--listen-address=127.0.0.1:0"}, flags...)
	command := exec.CommandContext(life, program, words...)
	command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) }
	command.WaitDelay, command.SysProcAttr, command.Stderr = patience, endWithParent(), &node.log
	first := make(chan string, 1)
	go func() {
		// The signal for the parent's death comes when the starting thread ends.
		runtime.LockOSThread()
		defer close(node.ended)
		node.err = supervise(command, first)
	}()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	select {
	case line := <-first:
		if rest, ready := strings.CutPrefix(line, "ready address="); ready {
			node.Address, _, _ = strings.Cut(strings.TrimSpace(rest), " ")
			return node, nil
		}
		err = fmt.Errorf("its first line is %q", line)
	case <-node.ended:
		err = node.err
	case <-ctx.Done():
		err = ctx.Err()
	}
	_ = node.Stop()
	return nil, fmt.Errorf("quorumtest: %s dev did not start: %w\n%s",
		program, cmp.Or(err, io.EOF), node.log.String())
}

// supervise runs the command to its end, and passes on the first line of its output.
func supervise(command *exec.Cmd, first chan<- string) error {
	output, err := command.StdoutPipe()
	if err != nil {
		return err
	}
	if err := command.Start(); err != nil {
		return err
	}
	if line, err := bufio.NewReader(output).ReadString('\n'); err == nil {
		first <- line
	}
	_, _ = io.Copy(io.Discard, output)
	// Wait also reports the cancelled context of a stop that went well.
	if err := command.Wait(); command.ProcessState == nil || !command.ProcessState.Success() {
		return err
	}
	return nil
}

// Connect returns a client of the node, and closes it when the test ends.
func (n *Node) Connect(t testing.TB, options ...grpc.DialOption) *quorum.Client {
	t.Helper()
	client, err := quorum.Connect(t.Context(), n.Address, options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// Stop ends the node and waits for it. It fails if the node has crashed. It may be called again.
func (n *Node) Stop() error {
	n.stop()
	<-n.ended
	if n.err != nil {
		return fmt.Errorf("quorumtest: quorumd has failed: %w\n%s", n.err, n.log.String())
	}
	return nil
}

// lastBytes keeps the end of what is written to it.
type lastBytes struct {
	mutex sync.Mutex
	bytes []byte
}

func (l *lastBytes) Write(more []byte) (int, error) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.bytes = append(l.bytes, more...)
	l.bytes = l.bytes[max(0, len(l.bytes)-logBytesMax):]
	return len(more), nil
}

func (l *lastBytes) String() string {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return string(l.bytes)
}
