//go:build !linux

package observe

// OpenFiles returns -1 twice: only Linux is asked about file descriptors.
func OpenFiles() (open, most int64) { return -1, -1 }
