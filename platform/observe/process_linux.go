package observe

import (
	"os"
	"syscall"
)

// OpenFiles returns the number of open file descriptors of this process and their limit. An
// unavailable value is -1.
func OpenFiles() (open, most int64) {
	open, most = -1, -1
	if d, err := os.Open("/proc/self/fd"); err == nil {
		if names, err := d.Readdirnames(-1); err == nil {
			open = int64(len(names)) - 1 // exclude the descriptor of d itself
		}
		_ = d.Close() // opened read-only
	}
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err == nil {
		most = int64(limit.Cur)
	}
	return open, most
}
