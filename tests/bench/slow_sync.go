// Runs a command whose fsync and fdatasync take longer.
//
//	slow_sync [-mb-per-second=N] [-while=FILE] MILLISECONDS COMMAND...
//
// The command keeps this process id. A seccomp filter holds each of its syncs until a child process
// releases it, so concurrent syncs overlap. Other system calls do not stop, as they would under
// strace. Unlike LD_PRELOAD, this also works for Go programs. It needs Linux 5.5.
package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The child gets this word instead of a command, and the filter's listener as descriptor 3.
const childWord, childListener = "--release", 3

var (
	bandwidth = flag.Int64("mb-per-second", 0,
		"a sync also waits until a disk of this bandwidth has taken all earlier writes")
	switchFile = flag.String("while", "", "syncs are slow only while this file exists")
)

// A disk takes the bytes that the command writes to any file in their order, without a cache.
type disk struct {
	written int64
	idleAt  time.Time
}

// The disk sees a write at most so much later.
const diskPeriod = 5 * time.Millisecond

func (d *disk) takeWrites() {
	if now := time.Now(); d.idleAt.Before(now) {
		d.idleAt = now
	}
	if *bandwidth <= 0 {
		return
	}
	// These counters leave out sendmsg, which gRPC uses for its sockets.
	var read, written int64
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", os.Getppid()))
	if err == nil {
		_, err = fmt.Sscanf(string(text), "rchar: %d\nwchar: %d", &read, &written)
	}
	if err != nil {
		log.Fatal(err)
	}
	d.idleAt = d.idleAt.Add(time.Duration((written - d.written) * 1000 / *bandwidth))
	d.written = written
}

// These are struct seccomp_notif and struct seccomp_notif_resp.
type (
	notification struct {
		id uint64
		_  [72]byte
	}
	response struct {
		id    uint64
		_     [12]byte
		flags uint32
	}
)

// The filter belongs to a thread, and the child ends with the thread that has started it.
func init() { runtime.LockOSThread() }

func holdSyncs() *os.File {
	const equal, verdict = unix.BPF_JMP | unix.BPF_JEQ, unix.BPF_RET
	filter := []unix.SockFilter{
		// Loads the number of the system call.
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS},
		{Code: equal, K: unix.SYS_FSYNC, Jt: 2},
		{Code: equal, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: verdict, K: unix.SECCOMP_RET_ALLOW},
		{Code: verdict, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		log.Fatal("prctl: ", err)
	}
	// Without SPEC_ALLOW, older kernels would slow the command down with a Spectre mitigation.
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER,
		unix.SECCOMP_FILTER_FLAG_NEW_LISTENER|unix.SECCOMP_FILTER_FLAG_SPEC_ALLOW,
		uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		log.Fatal("seccomp: ", errno)
	}
	return os.NewFile(listener, "seccomp")
}

// ioctl returns false if a signal has interrupted it, or the held sync.
func ioctl(request uintptr, argument unsafe.Pointer) bool {
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, childListener, request, uintptr(argument))
	if errno != 0 && errno != unix.ENOENT && errno != unix.EINTR {
		log.Fatal("ioctl: ", errno)
	}
	return errno == 0
}

func releaseSyncs(delay time.Duration) {
	type sync struct {
		id  uint64
		due time.Time
	}
	var held []sync
	var device disk
	for {
		for len(held) > 0 && !time.Now().Before(held[0].due) {
			ioctl(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(
				&response{id: held[0].id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}))
			held = held[1:]
		}
		left := time.Hour
		if *bandwidth > 0 {
			left = diskPeriod
		}
		if len(held) > 0 {
			left = min(left, max(0, time.Until(held[0].due)))
		}
		wait := unix.NsecToTimespec(left.Nanoseconds())
		ready, _ := unix.Ppoll([]unix.PollFd{{Fd: childListener, Events: unix.POLLIN}}, &wait, nil)
		device.takeWrites()
		var next notification
		if ready > 0 && ioctl(unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&next)) {
			var due time.Time
			if *switchFile == "" || unix.Access(*switchFile, unix.F_OK) == nil {
				due = device.idleAt.Add(delay)
			}
			held = append(held, sync{next.id, due})
		}
	}
}

func main() {
	const usage = "usage: slow_sync [-mb-per-second=N] [-while=FILE] MILLISECONDS COMMAND..."
	flag.Parse()
	if flag.NArg() < 2 {
		log.Fatal(usage)
	}
	delay, err := time.ParseDuration(flag.Arg(0) + "ms")
	if err != nil || delay < 0 {
		log.Fatal(usage)
	}
	command := flag.Args()[1:]
	if command[0] == childWord {
		releaseSyncs(delay)
	}
	program, err := exec.LookPath(command[0])
	if err != nil {
		log.Fatal(err)
	}
	settings := slices.Clone(os.Args[1 : len(os.Args)-len(command)])
	child := exec.Command("/proc/self/exe", append(settings, childWord)...)
	child.ExtraFiles, child.Stderr = []*os.File{holdSyncs()}, os.Stderr
	child.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := child.Start(); err != nil {
		log.Fatal(err)
	}
	log.Fatal(syscall.Exec(program, command, os.Environ()))
}
