//go:build !linux

package demo

import (
	"syscall"
)

// childAttributes is never called, because cli.CheckSystem refuses the demo.
func childAttributes() *syscall.SysProcAttr { return nil }
