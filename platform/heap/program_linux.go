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
func releaseProgram() error { return adviseProgram(syscall.MADV_DONTNEED) }

// FitProgram turns off the read-ahead for the executable, if that is larger than the memory of the
// machine or cgroup. Each page fault would otherwise read up to several hundred kilobytes, and evict
// code that is in use. With more memory the read-ahead stays, because it saves requests to the disk.
func FitProgram(memoryBytes uint64) error {
	program, err := os.Stat("/proc/self/exe")
	if err != nil || uint64(program.Size()) <= memoryBytes {
		return err
	}
	return adviseProgram(syscall.MADV_RANDOM)
}

// adviseProgram calls madvise(2) for the read-only mappings of the executable.
//
// MADV_DONTNEED would discard modifications such as relocations. A mapping with any modified page is
// therefore skipped; smaps reports such pages as Anonymous or Swap (proc_pid_smaps(5)).
func adviseProgram(advice uintptr) error {
	program, err := os.Readlink("/proc/self/exe")
	if err != nil {
		return err
	}
	f, err := os.Open("/proc/self/smaps")
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // it was only read
	var start, end uintptr
	ours := false // the current mapping is an unmodified part of the executable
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
			if _, _, e := syscall.Syscall(syscall.SYS_MADVISE, start, end-start, advice); e != 0 {
				return fmt.Errorf("madvise %x-%x: %w", start, end, e)
			}
			ours = false
		}
	}
	return nil
}
