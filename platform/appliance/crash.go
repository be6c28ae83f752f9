package appliance

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"cairn/platform/plaintext"
	"cairn/platform/vfs"
)

// When PID 1 crashes, the Go runtime prints a stack trace on the serial port and exits. The kernel
// then panics at once, without writing back its page cache, and its own trace fills the screen. The
// runtime therefore writes a copy to a file with O_DSYNC, and the next boot reports that copy.
const (
	crashName = "crash"
	// crashBytes is the size of the crash file, which holds zeros until a crash. Writing into
	// allocated blocks works on a full disk, and needs no journal commit.
	crashBytes = 64 << 10
	// crashLinesShown is the number of lines of a trace that are logged, so that they fit on a screen.
	crashLinesShown = 20
)

// showCrashes sends the copy of a stack trace to the screen. It applies while the data partition is
// not mounted.
func showCrashes() {
	screen, err := os.OpenFile("/dev/tty0", os.O_WRONLY|unix.O_NOCTTY, 0)
	if err != nil { // the machine has no screen
		_ = debug.SetCrashOutput(nil, debug.CrashOptions{}) // cannot fail without a file
		return
	}
	_ = debug.SetCrashOutput(screen, debug.CrashOptions{}) // on failure, only the serial port has the trace
	_ = screen.Close()
}

// recordCrashes reports a crash that ended the previous boot, and prepares to record the next one.
func (m *machine) recordCrashes() {
	if err := armCrashFile(filepath.Join(dataDir, crashName), m.reportCrash); err != nil {
		m.log.Warn("cannot prepare the crash file: a crash will be shown only on the screen and the serial port", "error", err)
	}
}

// reportCrash logs the beginning of a stack trace, and writes all of it to the boot partition.
// Later failure reports of this process repeat the trace, because they replace the file.
func (m *machine) reportCrash(trace string) {
	const what = "cairn crashed, and the machine rebooted"
	m.log.Error(what + "; the full stack trace is in " + reportName + " on the boot partition")
	m.crash = trace + "\n\n"
	lines := strings.Split(trace, "\n")
	for _, line := range lines[:min(len(lines), crashLinesShown)] {
		if line = strings.TrimSpace(line); line != "" {
			m.log.Error("crash: " + line)
		}
	}
	if why := what + ": " + lines[0]; !repeatsReport(filepath.Join(bootDir, reportName), why, time.Now()) {
		m.writeReport(m.boot, why)
	}
}

// armCrashFile passes the stack trace in the file, if there is one, to report. It then clears the
// file, and makes it the runtime's crash output.
func armCrashFile(name string, report func(trace string)) error {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|unix.O_DSYNC, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // the runtime keeps a duplicate
	text, err := io.ReadAll(io.NewSectionReader(f, 0, crashBytes))
	if err != nil {
		return err
	}
	trace := bytes.TrimRight(text, "\x00")
	if len(trace) > 0 {
		report(plaintext.EscapeText(strings.TrimSpace(string(trace))))
	}
	var stat unix.Stat_t
	sparse := unix.Fstat(int(f.Fd()), &stat) == nil && stat.Blocks*512 < crashBytes // after a move to another disk
	if len(trace) > 0 || len(text) < crashBytes || sparse {
		_, err := f.WriteAt(make([]byte, crashBytes), 0)
		if err = errors.Join(err, f.Truncate(crashBytes), vfs.OS().SyncDir(filepath.Dir(name))); err != nil {
			return err
		}
	}
	return debug.SetCrashOutput(f, debug.CrashOptions{})
}
