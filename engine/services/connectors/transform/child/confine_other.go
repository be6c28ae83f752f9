//go:build !linux

package child

import (
	"errors"
	"syscall"
	"time"
)

// Only a node starts a child, and a node needs Linux.

func confine() error                        { return errors.ErrUnsupported }
func cpuTime() time.Duration                { return 0 }
func ownProcessGroup() *syscall.SysProcAttr { return nil }
