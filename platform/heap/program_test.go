package heap

import (
	"bytes"
	"debug/elf"
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// isReleasedBy reports whether do unmaps the pages of the executable. It watches a mapping of its own,
// because the running code faults its pages back in at once, up to megabytes at a time.
func isReleasedBy(t *testing.T, do func()) bool {
	t.Helper()
	program, err := os.Open("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	defer program.Close()
	code, err := syscall.Mmap(int(program.Fd()), 0, 64<<10, syscall.PROT_READ|syscall.PROT_EXEC, syscall.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Munmap(code) }()
	if !bytes.HasPrefix(code, []byte(elf.ELFMAG)) || !isResident(t, code) {
		t.Fatal("the executable is not mapped after a read")
	}
	do()
	return !isResident(t, code)
}

func isResident(t *testing.T, mapping []byte) bool {
	t.Helper()
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	start := strings.TrimPrefix(fmt.Sprintf("%p", mapping), "0x")
	rss := regexp.MustCompile(`(?ms)^0*` + start + `-.*?^Rss: +(\d+) kB`).FindSubmatch(smaps)
	if rss == nil {
		t.Fatalf("smaps has no mapping at %s", start)
	}
	return string(rss[1]) != "0"
}

func TestTheProgramIsGivenBackAndGoesOn(t *testing.T) {
	var err error
	if !isReleasedBy(t, func() { err = releaseProgram() }) || err != nil {
		t.Errorf("the executable is not released: %v", err)
	}
}

func TestOnlyAnExecutableThatExceedsTheMemoryIsReadPageByPage(t *testing.T) {
	program, err := os.Stat("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { adviseProgram(syscall.MADV_NORMAL) })
	for _, memory := range []int64{program.Size(), program.Size() - 1} {
		if err := FitProgram(uint64(memory)); err != nil {
			t.Fatal(err)
		}
		smaps, err := os.ReadFile("/proc/self/smaps")
		if err != nil {
			t.Fatal(err)
		}
		random := regexp.MustCompile(`(?m)^VmFlags:.* ex .* rr `).Match(smaps)
		if random != (memory < program.Size()) {
			t.Errorf("with %d bytes of memory for %d bytes, random reads are %v", memory, program.Size(), random)
		}
	}
}

func TestOnlyAnIdleProcessReleasesTheExecutableAfterATask(t *testing.T) {
	k := &Keeper{rest: time.NewTimer(time.Hour)}
	for _, step := range []struct {
		name string
		do   func()
		want bool
	}{{"the idle timer", k.atRest, true}, {"Stop", k.Stop, false}} {
		step.do()
		if got := isReleasedBy(t, ReleaseIfIdle); got != step.want {
			t.Errorf("after %s, released = %v", step.name, got)
		}
	}
}
