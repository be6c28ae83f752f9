package heap

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"syscall"
	"testing"
	"time"
)

// mapped is how much memory of this process is from files, in KB.
func mapped(t *testing.T) (kilobytes int) {
	t.Helper()
	text, err := os.ReadFile("/proc/self/status")
	if err != nil {
		t.Fatal(err)
	}
	m := regexp.MustCompile(`RssFile:\s+(\d+) kB`).FindSubmatch(text)
	if m == nil {
		t.Skip("a kernel before 4.5")
	}
	if _, err := fmt.Sscan(string(m[1]), &kilobytes); err != nil {
		t.Fatal(err)
	}
	return kilobytes
}

// readProgram has the whole program mapped.
func readProgram(t *testing.T) {
	t.Helper()
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		t.Fatal(err)
	}
	memory, err := os.Open("/proc/self/mem")
	if err != nil {
		t.Fatal(err)
	}
	defer memory.Close()
	var start, end int64
	code := regexp.MustCompile(`(?m)^\w+-\w+ r-xp`).Find(maps)
	if _, err := fmt.Sscanf(string(code), "%x-%x", &start, &end); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, io.NewSectionReader(memory, start, end-start)); err != nil {
		t.Fatal(err)
	}
}

func TestTheProgramIsGivenBackAndGoesOn(t *testing.T) {
	readProgram(t)
	before := mapped(t)
	if err := releaseProgram(); err != nil {
		t.Fatal(err)
	}
	if after := mapped(t); after > before-256 {
		t.Errorf("%d KB of files are mapped, and were %d", after, before)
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
		readProgram(t)
		before := mapped(t)
		ReleaseIfIdle()
		if after := mapped(t); (after <= before-256) != step.want {
			t.Errorf("after %s, %d KB of files are mapped, and were %d", step.name, after, before)
		}
	}
}
