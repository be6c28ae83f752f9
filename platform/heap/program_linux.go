package heap

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"syscall"
)

// releaseProgram unmaps the resident pages of the executable, to reduce the process's RSS. On each
// page fault the kernel also maps the neighbouring pages. So after startup nearly the whole
// executable counts towards the RSS, and the kernel keeps it cached in preference to other files.
// Pages that are needed again are faulted back in, usually from the page cache.
//
// The pages are unmapped with MADV_DONTNEED, which would discard modifications such as relocations.
// A mapping with any modified page is therefore skipped; smaps reports such pages as Anonymous or
// Swap (proc_pid_smaps(5)).
func releaseProgram() error {
	program, err := os.Readlink("/proc/self/exe")
	if err != nil {
		return err
	}
	f, err := os.Open("/proc/self/smaps")
	if err != nil {
		return err // without smaps the pages stay mapped
	}
	defer f.Close() //nolint:errcheck // it was only read
	var start, end uintptr
	ours := false // the current mapping is part of the executable and can be released
	for lines := bufio.NewScanner(f); lines.Scan(); {
		line := lines.Text()
		name, value, _ := strings.Cut(line, ":")
		switch {
		// For example: 00400000-00df7000 r-xp 00000000 fe:00 1234 /usr/bin/cairn
		case strings.HasSuffix(line, " "+program):
			var mode string
			_, err := fmt.Sscanf(line, "%x-%x %s", &start, &end, &mode)
			ours = err == nil && !strings.Contains(mode, "w")
		case name == "Anonymous" || name == "Swap":
			ours = ours && strings.TrimSpace(value) == "0 kB"
		case name == "VmFlags" && ours: // the last line of a mapping
			if _, _, e := syscall.Syscall(syscall.SYS_MADVISE, start, end-start, syscall.MADV_DONTNEED); e != 0 {
				return fmt.Errorf("madvise %x-%x: %w", start, end, e)
			}
			ours = false
		}
	}
	return nil
}

// mappedBytes returns the resident memory that is backed by files (proc_pid_statm(5)), or 0 if that
// is unknown.
func mappedBytes() int64 {
	var size, resident, shared int64
	text, _ := os.ReadFile("/proc/self/statm")
	_, _ = fmt.Sscan(string(text), &size, &resident, &shared)
	return shared * int64(os.Getpagesize())
}
