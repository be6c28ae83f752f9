package harness

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

// CanShiftClock reports whether Node.ShiftClock works on this architecture.
const CanShiftClock = runtime.GOARCH == "amd64"

// ShiftClock sets the wall clock of the node's process to the true time plus shift, in whole seconds,
// until the process ends. Its monotonic clock and all other processes are not affected.
//
// Time namespaces cannot shift the wall clock, and a static binary preloads no library. So this
// redirects clock_gettime in the process's private copy of the vDSO.
func (n *Node) ShiftClock(shift time.Duration) {
	n.t.Helper()
	seconds := int64(shift / time.Second)
	if !CanShiftClock || seconds > math.MaxInt32 || seconds < math.MinInt32 {
		n.t.Fatalf("cannot shift a clock by %v on %s: that needs amd64 and at most 68 years", shift, runtime.GOARCH)
	}
	n.WhilePaused(func() { Must(n.t, patchVDSO(n.PID(), int32(seconds))) })
}

// WhilePaused calls do while all threads of the node's process are stopped.
func (n *Node) WhilePaused(do func()) {
	n.t.Helper()
	Must(n.t, syscall.Kill(n.PID(), syscall.SIGSTOP))
	defer func() { Must(n.t, syscall.Kill(n.PID(), syscall.SIGCONT)) }()
	Promptly(n.t, time.Millisecond, fmt.Sprintf("the pause of node %d", n.ID), func() error { return checkStopped(n.PID()) })
	do()
}

func checkStopped(pid int) error {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	for _, thread := range threads {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/status", pid, thread.Name()))
		if err != nil || !bytes.Contains(status, []byte("State:\tT")) {
			return errors.Join(err, fmt.Errorf("thread %s is running", thread.Name()))
		}
	}
	return err
}

func patchVDSO(pid int, seconds int32) error {
	start, end, err := findVDSO(pid)
	if err != nil {
		return err
	}
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", pid), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { _ = memory.Close() }() // the writes are not buffered
	image := make([]byte, end-start)
	if _, err := memory.ReadAt(image, start); err != nil {
		return err
	}
	entry, err := findSymbol(image, "__vdso_clock_gettime")
	if err != nil {
		return err
	}
	code := shiftedClock(seconds)
	at := int64(len(image) - len(code)) // in the padding of the last page
	const jumpBytes = 5
	jump := binary.LittleEndian.AppendUint32([]byte{0xe9}, uint32(at-entry-jumpBytes))
	if _, err := memory.WriteAt(code, start+at); err != nil {
		return err
	}
	_, err = memory.WriteAt(jump, start+entry)
	return err
}

// shiftedClock returns the machine code of a clock_gettime that adds seconds to CLOCK_REALTIME.
func shiftedClock(seconds int32) []byte {
	return slices.Concat(
		[]byte{0xb8, 228, 0, 0, 0}, // mov eax, SYS_clock_gettime
		[]byte{0x0f, 0x05},         // syscall
		[]byte{0x85, 0xff},         // test edi, edi
		[]byte{0x75, 7},            // jnz to ret
		binary.LittleEndian.AppendUint32([]byte{0x48, 0x81, 0x06}, uint32(seconds)), // add qword [rsi], seconds
		[]byte{0xc3}, // ret
	)
}

func findVDSO(pid int) (start, end int64, err error) {
	maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	if err != nil {
		return 0, 0, err
	}
	for line := range strings.Lines(string(maps)) {
		if strings.HasSuffix(line, "[vdso]\n") {
			_, err := fmt.Sscanf(line, "%x-%x", &start, &end)
			return start, end, err
		}
	}
	return 0, 0, fmt.Errorf("process %d has no vDSO", pid)
}

func findSymbol(image []byte, name string) (offset int64, err error) {
	file, err := elf.NewFile(bytes.NewReader(image))
	if err != nil {
		return 0, err
	}
	symbols, err := file.DynamicSymbols()
	for _, symbol := range symbols {
		if symbol.Name == name {
			return int64(symbol.Value), nil
		}
	}
	return 0, errors.Join(err, fmt.Errorf("the vDSO has no symbol %s", name))
}
