package appliance

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// someVolume is a directory with a /sys of its own. Removing device disconnects its disk.
func someVolume(t *testing.T) (v volume, device string) {
	v = volume{dir: t.TempDir(), sys: t.TempDir()}
	var s unix.Stat_t
	if err := unix.Stat(v.dir, &s); err != nil {
		t.Fatal(err)
	}
	device = filepath.Join(v.sys, "dev/block", fmt.Sprintf("%d:%d", unix.Major(s.Dev), unix.Minor(s.Dev)))
	if err := os.MkdirAll(device, 0o755); err != nil {
		t.Fatal(err)
	}
	return v, device
}

func TestVolumeCheck(t *testing.T) {
	v, device := someVolume(t)
	if err := v.check(); err != nil {
		t.Fatal(err)
	}
	probe := filepath.Join(v.dir, probeName)
	if err := errors.Join(os.Remove(probe), os.Mkdir(probe, 0o755)); err != nil {
		t.Fatal(err)
	}
	if err := v.check(); !errors.Is(err, errDataFailed) || v.attached() != nil {
		t.Errorf("a failed write gives %v", err)
	}
	if err := os.Remove(device); err != nil {
		t.Fatal(err)
	}
	if err := v.check(); !errors.Is(err, errDiskRemoved) {
		t.Errorf("a disconnected disk gives %v", err)
	}
}

func TestFullDiskIsNoFailure(t *testing.T) {
	for errno, failed := range map[unix.Errno]bool{unix.EIO: true, unix.EROFS: true, unix.EUCLEAN: true, unix.ENOSPC: false, unix.EMFILE: false} {
		if err := writeFailure(errors.Join(&fs.PathError{Op: "write", Err: errno})); errors.Is(err, errDataFailed) != failed {
			t.Errorf("%v gives %v", errno, err)
		}
	}
}

// A new process would inherit the dead mount, whatever the reason for the node's exit was.
func TestFailedDataRestartsTheMachine(t *testing.T) {
	for before, want := range map[exitAction]exitAction{restartAfterExit: reboot, restartNode: reboot, rebootTrial: rebootTrial, powerOff: powerOff} {
		m := someMachine(t)
		m.data, _ = someVolume(t)
		if err := os.Mkdir(filepath.Join(m.data.dir, probeName), 0o755); err != nil {
			t.Fatal(err)
		}
		m.ending.set(before)
		if m.afterExit(1); m.ending.get() != want {
			t.Errorf("ending %d became %d, want %d", before, m.ending.get(), want)
		}
	}
	m := someMachine(t)
	m.data, _ = someVolume(t)
	m.ending.set(restartNode)
	if m.afterExit(0); m.ending.get() != restartNode {
		t.Error("a machine with a working disk restarts for new settings")
	}
}

func TestFailedLogDirRestartsTheMachine(t *testing.T) {
	for _, c := range []struct {
		nodes string
		up    time.Duration
		want  exitAction
	}{
		{`[{"log_dir_failed":true},{}]`, time.Hour, reboot},
		{`[{"log_dir_failed":true},{}]`, time.Minute, restartAfterExit},
		{`[{},{"log_dir_failed":true}]`, time.Hour, restartAfterExit},
		{`[]`, time.Hour, restartAfterExit},
	} {
		m := someMachine(t)
		m.node.client.Transport = fixedResponse(c.nodes)
		if m.restartIfLogDirFailed(c.up); m.ending.get() != c.want {
			t.Errorf("%s after %v: ending %d, want %d", c.nodes, c.up, m.ending.get(), c.want)
		}
	}
}

// fixedResponse is a node that returns the same body for every request.
type fixedResponse string

func (body fixedResponse) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(string(body)))}, nil
}

func TestRepeatedExitsRestartTheMachine(t *testing.T) {
	for _, c := range []struct {
		name    string
		up, ran time.Duration // at the first start of the node; for each start
		onTrial bool
		want    int // the exit that restarts the machine; 0: none of the first 1000
	}{
		{"fails after months", 1000 * time.Hour, 10 * time.Second, false, exitsMax},
		{"fails from the start", 0, 10 * time.Second, false, 60},
		{"fails once a day", 0, 24 * time.Hour, false, 0},
		{"fails on trial", 0, 10 * time.Second, true, 0},
	} {
		exits, got := 0, 0
		for i := 1; i <= 1000 && got == 0; i++ {
			exits = consecutiveExits(exits, c.ran)
			if exitsNeedRestart(exits, c.up+time.Duration(i)*c.ran, c.onTrial) {
				got = i
			}
		}
		if got != c.want {
			t.Errorf("a node that %s: restart at exit %d, want %d", c.name, got, c.want)
		}
	}
}

func TestRestartLoopWritesOneReportAnHour(t *testing.T) {
	file, now := filepath.Join(t.TempDir(), reportName), time.Now()
	if repeatsReport(file, "disk", now) {
		t.Error("the first report is skipped")
	}
	if err := os.WriteFile(file, []byte("disk\n\nlog"), 0o600); err != nil {
		t.Fatal(err)
	}
	if !repeatsReport(file, "disk", now.Add(time.Minute)) {
		t.Error("the same report is written again")
	}
	if repeatsReport(file, "other", now) || repeatsReport(file, "disk", now.Add(2*time.Hour)) || repeatsReport(file, "disk", now.Add(-2*time.Hour)) {
		t.Error("a report with another cause or time is skipped")
	}
}

// The watchdog also covers a disk that hangs while the node is not there to notice.
func TestHungStepStarvesTheWatchdog(t *testing.T) {
	var s service
	s.handle("STOPPING=1", time.Minute)
	s.expect(2*time.Minute, 15*time.Minute)
	if !s.alive(16*time.Minute) || s.alive(18*time.Minute) {
		t.Error("the deadline of a step does not decide")
	}
	s = service{}
	s.expect(0, time.Minute)
	if s.expect(time.Second, 0); !s.alive(time.Hour) {
		t.Error("a removed deadline still counts")
	}
	s.probeDeadline = time.Hour + stopMax
	s.handle("WATCHDOG=1", time.Hour+stopMax)
	if s.alive(time.Hour + stopMax) {
		t.Error("a write test may hang forever")
	}
}

func TestStallDetector(t *testing.T) {
	var d stallDetector
	for i, c := range []struct {
		reads, writes, inFlight, blocked int
		want                             time.Duration
	}{
		{5, 5, 0, 0, 0}, {5, 5, 0, 0, 0}, // idle
		{5, 5, 2, 0, 0}, {5, 5, 3, 0, time.Minute}, {5, 5, 3, 1, 2 * time.Minute}, // hung
		{5, 6, 3, 1, 0}, {6, 6, 3, 1, 0}, // busy
		{6, 6, 3, 0, time.Minute},
		{6, 7, 0, 2, 0}, {6, 7, 0, 10, time.Minute}, // hung, and the request is not counted
		{6, 7, 0, 0, 0},
	} {
		// The times in the queue, which follow inFlight, keep growing on a hung disk.
		stat := fmt.Sprintf("%8d 0 8 1 %8d 0 8 1 %8d %d %[4]d 0 0 0 0 1 1\n", c.reads, c.writes, c.inFlight, i)
		kernelStat := fmt.Sprintf("procs_running 1\nprocs_blocked %d\nsoftirq 0\n", c.blocked)
		if got := d.observe(time.Duration(i+1)*time.Minute, stat, kernelStat); got != c.want {
			t.Errorf("sample %d: stalled for %v, want %v", i, got, c.want)
		}
	}
	if got := d.observe(time.Hour, "", ""); got != 0 {
		t.Errorf("a disk without statistics is stalled for %v", got)
	}
}

func TestWatchdogChoice(t *testing.T) {
	const hard, soft, broken = "iTCO_wdt", softwareIdentity, ""
	for _, c := range []struct {
		name        string
		early, late []string // devices at the start, and those that appear after a minute
		want        []string
		loads       int
	}{
		{"hardware", []string{hard, "second"}, nil, []string{hard}, 0},
		{"none", nil, nil, []string{soft}, 1},
		{"hardware that cannot be opened", []string{broken}, nil, []string{soft}, 1},
		{"late hardware", nil, []string{hard}, []string{soft, hard}, 1},
		{"both armed by the previous process", []string{soft, hard}, nil, []string{soft, hard}, 0},
	} {
		devices, loads := c.early, 0
		w := watchdogs{
			log:          slog.New(slog.DiscardHandler),
			loadSoftware: func() { loads++; devices = append(devices, soft) },
			open: func(device string) (*watchdog, error) {
				if i := int(device[len(device)-1] - '0'); i < len(devices) && devices[i] != broken {
					return &watchdog{device: device, identity: devices[i]}, nil
				}
				return nil, fs.ErrNotExist
			},
		}
		for now := time.Duration(0); now < 2*time.Minute; now += feedPause {
			if now == time.Minute {
				devices = append(devices, c.late...)
			}
			if w.arm(now); loads > 0 && now < hardwareWait {
				t.Errorf("%s: hardware had no time to appear", c.name)
			}
		}
		var got []string
		for _, dog := range w.armed {
			got = append(got, dog.identity)
		}
		if !slices.Equal(got, c.want) || loads != c.loads {
			t.Errorf("%s: armed %q after %d loads, want %q after %d", c.name, got, loads, c.want, c.loads)
		}
	}
}
