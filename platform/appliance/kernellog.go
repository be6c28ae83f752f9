package appliance

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/sys/unix"
)

// KernelLog writes lines to the kernel log. The kernel prints them on the screen and the serial
// port, and keeps the latest lines in its ring buffer together with its own messages.
type KernelLog struct {
	// mu protects the rest field and keeps lines in order. No other lock is taken while it is held.
	mu   sync.Mutex
	file *os.File
	rest []byte // an incomplete last line
}

// OpenKernelLog opens the kernel log for writing. /dev and /proc must be mounted.
func OpenKernelLog() (*KernelLog, error) {
	// By default the kernel allows only ten lines in five seconds (kernel/printk/printk.c).
	err := os.WriteFile("/proc/sys/kernel/printk_devkmsg", []byte("on\n"), 0)
	if err != nil {
		return nil, fmt.Errorf("disable the kernel log's rate limit: %w", err)
	}
	f, err := os.OpenFile("/dev/kmsg", os.O_WRONLY, 0)
	if err != nil {
		return nil, fmt.Errorf("open the kernel's log: %w", err)
	}
	return &KernelLog{file: f}, nil
}

const (
	// lineMax is the maximum length of one message, leaving space for the level prefix. The kernel
	// rejects longer messages (kernel/printk/printk.c, LOG_LINE_MAX).
	lineMax = 900
	// level is KERN_NOTICE. With the image's loglevel=6, the kernel prints notices on every console
	// but omits its informational messages about devices.
	level = "<5>"
)

// Write implements io.Writer. It buffers an incomplete line until the rest arrives.
func (l *KernelLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rest = append(l.rest, p...)
	for {
		line, rest, whole := bytes.Cut(l.rest, []byte("\n"))
		if !whole {
			l.rest = bytes.Clone(l.rest)
			return len(p), nil
		}
		for _, part := range parts(line) {
			// Without a newline the kernel expects a continuation, and does not print the message
			// until the next one arrives (kernel/printk/printk.c, vprintk_store).
			if _, err := l.file.WriteString(level + part + "\n"); err != nil {
				return 0, fmt.Errorf("write to the kernel's log: %w", err)
			}
		}
		l.rest = rest
	}
}

// parts splits a line that is too long for one message, at UTF-8 character boundaries.
func parts(line []byte) (all []string) {
	for len(line) > lineMax {
		cut := lineMax
		for cut > lineMax-utf8.UTFMax && !utf8.RuneStart(line[cut]) {
			cut--
		}
		all, line = append(all, string(line[:cut])), line[cut:]
	}
	if len(line) > 0 {
		all = append(all, string(line))
	}
	return all
}

// kernelLog returns the contents of the kernel's ring buffer, one line per message, each prefixed
// with the seconds since boot.
func kernelLog() ([]byte, error) {
	fd, err := openMessages()
	if err != nil {
		return nil, err
	}
	defer func() { _ = unix.Close(int(fd)) }() // opened read-only
	return fd.read()
}

// messages is a file descriptor that reads the kernel's ring buffer.
type messages int

func openMessages() (messages, error) {
	fd, err := unix.Open("/dev/kmsg", unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, fmt.Errorf("read the kernel's log: %w", err)
	}
	return messages(fd), nil
}

// read returns the lines since the last call.
func (fd messages) read() (all []byte, _ error) {
	for buf := make([]byte, messageMax); ; {
		n, err := unix.Read(int(fd), buf)
		switch {
		case errors.Is(err, unix.EPIPE), errors.Is(err, unix.EINTR): // EPIPE: unread messages were overwritten
			continue
		case errors.Is(err, unix.EAGAIN): // no more messages
			return all, nil
		case err != nil:
			return all, fmt.Errorf("read the kernel's log: %w", err)
		}
		all = append(all, messageLine(string(buf[:n]))...)
	}
}

// messageMax is the size of the longest message (kernel/printk/printk.c, CONSOLE_EXT_LOG_MAX).
const messageMax = 8192

// messageLine formats a /dev/kmsg record like dmesg(1). A record is
// "priority,number,microseconds,flags;text", followed by device lines that begin with a space
// (Documentation/ABI/testing/dev-kmsg).
func messageLine(message string) string {
	head, text, _ := strings.Cut(message, ";")
	text, _, _ = strings.Cut(text, "\n")
	var micros int64
	if fields := strings.Split(head, ","); len(fields) > 2 {
		micros, _ = strconv.ParseInt(fields[2], 10, 64)
	}
	return fmt.Sprintf("[%12.6f] %s\n", float64(micros)/1e6, text)
}
