// Runs a command whose fsync and fdatasync take longer.
//
//	slow_sync MILLISECONDS COMMAND...
//
// The command keeps this process id. A seccomp filter holds each of its syncs until a child process
// releases it, so concurrent syncs overlap. Other system calls do not stop, as they would under
// strace. Unlike LD_PRELOAD, this also works for Go programs. It needs Linux 5.5.
package main

import (
	"log"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The child gets this word instead of a command, and the filter's listener as descriptor 3.
const childWord, childListener = "--release", 3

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
	for {
		for len(held) > 0 && !time.Now().Before(held[0].due) {
			ioctl(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(
				&response{id: held[0].id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}))
			held = held[1:]
		}
		left := time.Hour
		if len(held) > 0 {
			left = min(left, max(0, time.Until(held[0].due)))
		}
		wait := unix.NsecToTimespec(left.Nanoseconds())
		ready, _ := unix.Ppoll([]unix.PollFd{{Fd: childListener, Events: unix.POLLIN}}, &wait, nil)
		var next notification
		if ready > 0 && ioctl(unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&next)) {
			held = append(held, sync{next.id, time.Now().Add(delay)})
		}
	}
}

func main() {
	const usage = "usage: slow_sync MILLISECONDS COMMAND..."
	if len(os.Args) < 3 {
		log.Fatal(usage)
	}
	delay, err := time.ParseDuration(os.Args[1] + "ms")
	if err != nil || delay < 0 {
		log.Fatal(usage)
	}
	command := os.Args[2:]
	if command[0] == childWord {
		releaseSyncs(delay)
	}
	program, err := exec.LookPath(command[0])
	if err != nil {
		log.Fatal(err)
	}
	child := exec.Command("/proc/self/exe", os.Args[1], childWord)
	child.ExtraFiles, child.Stderr = []*os.File{holdSyncs()}, os.Stderr
	child.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := child.Start(); err != nil {
		log.Fatal(err)
	}
	log.Fatal(syscall.Exec(program, command, os.Environ()))
}
