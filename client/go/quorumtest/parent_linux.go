package quorumtest

import "syscall"

// A test that panics or runs out of time runs no clean-up.
func endWithParent() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
}
