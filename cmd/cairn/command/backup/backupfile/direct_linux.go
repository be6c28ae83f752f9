package backupfile

import (
	"os"
	"syscall"
)

const directIO = syscall.O_DIRECT

// setFlags replaces the file's status flags.
func (w *writeBehind) setFlags(flags uintptr) error {
	if _, _, errno := syscall.Syscall(syscall.SYS_FCNTL, w.file.Fd(), syscall.F_SETFL, flags); errno != 0 {
		return os.NewSyscallError("fcntl", errno)
	}
	return nil
}
