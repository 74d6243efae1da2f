//go:build !linux

package quorumtest

import "syscall"

func endWithParent() *syscall.SysProcAttr { return nil }
