package card

import (
	"bufio"
	"bytes"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"cairn/test/bench/measure"
)

func TestModelTimes(t *testing.T) {
	card := timing{model: A1, next: -1}
	const block = 409600 * time.Nanosecond
	for i, step := range []struct{ got, want time.Duration }{
		{card.write(0, 4096), A1.Seek + block},
		{card.write(4096, 4096), block},
		{card.write(4096, 1e6), A1.Seek + 100*time.Millisecond},
		{card.flush(), A1.Flush},
		{card.write(4096+1e6, 4096), A1.Seek + block},
		{new(timing).write(4096, 4096), 0},
	} {
		if step.got != step.want {
			t.Errorf("request %d takes %v, want %v", i, step.got, step.want)
		}
	}
}

// Sleeps that end early or late do not change the total time.
func TestLateWakeupsAreRecovered(t *testing.T) {
	var card timing
	random, now := rand.New(rand.NewPCG(1, 2)), time.Unix(0, 0)
	sleep := func(d time.Duration) { now = now.Add(d/2 + time.Duration(random.Int64N(3e6))) }
	for range 1000 {
		card.delay(now, time.Millisecond, func() time.Time { return now }, sleep)
	}
	if took := now.Sub(time.Unix(0, 0)); took < time.Second || took > time.Second+creditMax {
		t.Errorf("1,000 delays of 1 ms took %v", took)
	}
}

func needCard(t testing.TB) {
	if err := Available(); err != nil {
		t.Skip(err)
	}
	if testing.Short() {
		t.Skip("mounts a file system")
	}
}

// inUse reports whether a mount or a loop device refers to dir.
func inUse(t *testing.T, dir string) bool {
	files, _ := filepath.Glob("/sys/block/loop*/loop/backing_file")
	for _, name := range append(files, "/proc/self/mounts") {
		if text, _ := os.ReadFile(name); strings.Contains(string(text), dir) {
			return true
		}
	}
	return false
}

func TestCardKeepsDataAndIsSlow(t *testing.T) {
	needCard(t)
	c, err := Mount(filepath.Join(t.TempDir(), "card"), A1)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	device, err := measure.DeviceOf(c.Dir)
	if err != nil {
		t.Fatal(err)
	}
	data := make([]byte, 3e6)
	rand.NewChaCha8([32]byte{}).Read(data)
	f, err := os.Create(filepath.Join(c.Dir, "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	begin := time.Now()
	f.Write(data)
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(begin); took < 300*time.Millisecond-creditMax {
		t.Errorf("3 MB took only %v at 10 MB/s", took)
	}
	if written, _ := device.Written(); written < 3e6 {
		t.Errorf("the device counted %d bytes", written)
	}
	unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
	if got, err := os.ReadFile(f.Name()); err != nil || !bytes.Equal(got, data) {
		t.Errorf("the card returned other data (error: %v)", err)
	}
	f.Close()
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	if inUse(t, c.Dir) {
		t.Error("the card is still mounted")
	}
	if _, err := os.Stat("/sys/block/" + device.Name + "/loop"); err == nil {
		t.Errorf("%s is still attached", device.Name)
	}
}

// The test starts itself as a program that writes to a card, and kills that program.
func TestKilledOwnerLeavesNothing(t *testing.T) {
	needCard(t)
	if dir := os.Getenv("CARD_TEST_DIR"); dir != "" {
		if _, err := Mount(dir, A1); err != nil {
			t.Fatal(err)
		}
		f, _ := os.Create(filepath.Join(dir, "file"))
		for {
			f.Write(make([]byte, 1e6))
			os.Stdout.WriteString("writing\n")
			f.Sync()
		}
	}
	dir := filepath.Join(t.TempDir(), "card")
	owner := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	owner.Env = append(os.Environ(), "CARD_TEST_DIR="+dir)
	var stderr bytes.Buffer
	owner.Stderr = &stderr // the FUSE server inherits this pipe, so Wait also waits for the server
	out, _ := owner.StdoutPipe()
	if err := owner.Start(); err != nil {
		t.Fatal(err)
	}
	line, _ := bufio.NewReader(out).ReadString('\n')
	mounted := inUse(t, dir)
	owner.Process.Kill()
	owner.Wait()
	if line != "writing\n" || !mounted || inUse(t, dir) {
		t.Errorf("output %q %q; mounted before the kill: %v, after it: %v", line, &stderr, mounted, inUse(t, dir))
	}
}

// BenchmarkCard measures bare I/O. By the model, an overwrite takes 3.0 ms and a megabyte 100 ms.
func BenchmarkCard(b *testing.B) {
	needCard(b)
	c, err := Mount(filepath.Join(b.TempDir(), "card"), A1)
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	for _, load := range []struct {
		name       string
		size, step int
	}{{"overwrite-4KiB", 4096, 0}, {"append-100B", 100, 100}, {"append-1MB", 1e6, 1e6}} {
		b.Run(load.name, func(b *testing.B) {
			f, _ := os.CreateTemp(c.Dir, "")
			defer f.Close()
			data := make([]byte, load.size)
			before, _ := measure.CPU(c.PID())
			for i := 0; b.Loop(); i++ {
				f.WriteAt(data, int64(i*load.step))
				if err := unix.Fdatasync(int(f.Fd())); err != nil {
					b.Fatal(err)
				}
			}
			after, _ := measure.CPU(c.PID())
			b.ReportMetric(100*float64(after-before)/float64(b.Elapsed()), "%CPU")
		})
	}
}
