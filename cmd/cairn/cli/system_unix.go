//go:build unix

package cli

import (
	"errors"
	"os"
	"syscall"
)

const errConnectionReset = syscall.ECONNRESET

// CreatePrivately makes the files that the process creates from now on readable only by their owner.
func CreatePrivately() { syscall.Umask(0o077) }

func writeDenied(name string) bool {
	const writable = 2 // W_OK of access(2)
	return errors.Is(syscall.Access(name, writable), os.ErrPermission)
}
