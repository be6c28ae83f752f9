//go:build !linux

package journal

import "syscall"

func endWithParent() *syscall.SysProcAttr { return nil }
