package bootlog

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

var noon = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)

func begin(t *testing.T, dir string, boot int, e Evidence) (*Record, bool) {
	t.Helper()
	r := Open(filepath.Join(dir, "boots"), fmt.Sprint(boot))
	unclean, err := r.Begin(noon, e)
	if err != nil {
		t.Fatal(err)
	}
	return r, unclean
}

func TestExactlyTheUncleanBootsAreReported(t *testing.T) {
	dir, random, cut := t.TempDir(), rand.New(rand.NewPCG(1, 0)), false
	for boot := range 60 {
		if random.IntN(4) == 0 { // a boot that shuts down before Begin
			Open(filepath.Join(dir, "boots"), "short").End()
		}
		r, unclean := begin(t, dir, boot, Evidence{})
		h := r.History()
		if unclean != cut || (cut && !strings.HasSuffix(h.Log, fmt.Sprintln("end", boot-1))) {
			t.Fatalf("boot %d: unclean is %v, want %v", boot, unclean, cut)
		}
		if len(h.Unclean) > eventsMax || len(h.Log) > TailBytes {
			t.Fatalf("%d events and %d bytes", len(h.Unclean), len(h.Log))
		}
		if r, unclean = begin(t, dir, boot, Evidence{}); unclean {
			t.Fatal("a restart of the node counts as a boot")
		}
		if cut = random.IntN(2) == 0; !cut {
			r.End()
		}
		r.Save([]byte(strings.Repeat("line\n", 3000) + fmt.Sprintln("end", boot)))
	}
}

func TestFindings(t *testing.T) {
	dump, files := ReadPstore(fstest.MapFS{
		"dmesg-1":       {Data: []byte("Panic#1 Part1\n<4>[9] last\n")},
		"dmesg-2":       {Data: []byte("Panic#1 Part2\n<0>[8] Kernel panic - not syncing: NMI\x1b\n")},
		"dmesg-3.enc.z": {Data: []byte{0xff}},
	})
	if !strings.HasPrefix(dump, "[8] K") || !strings.HasSuffix(dump, "\n[9] last\n") || len(files) != 3 {
		t.Fatalf("%q from %v", dump, files)
	}
	partial, _ := ReadPstore(fstest.MapFS{"dmesg-1": {Data: []byte("Panic#1 Part1\n<4>[9] last\n")}})
	dir := t.TempDir()
	r, unclean := begin(t, dir, 0, Evidence{Kernel: dump})
	if unclean {
		t.Error("the first boot reports another system's panic")
	}
	for i, c := range []struct {
		log      string
		evidence Evidence
		want     string
	}{
		{`level=INFO msg="a login" user=anna`, Evidence{}, `was reset; cairn's last saved message was "a login"; `},
		{"", Evidence{Kernel: dump}, "the kernel panicked (NMI"},
		{"", Evidence{Kernel: dump, Crash: "trace"}, "cairn crashed; 3 boots"},
		{"", Evidence{Kernel: partial}, "the kernel panicked"},
		{Starving, Evidence{}, "the watchdog reset it"},
		{"", Evidence{Watchdog: true}, "the watchdog reset it"},
		{`level=INFO msg="a login" level=WARN msg="the machine was not shut down"`, Evidence{}, `was "a login"`},
	} {
		r.Save([]byte(c.log))
		r, _ = begin(t, dir, i+1, c.evidence)
		p := r.History().Problems(noon)[0]
		if !strings.Contains(p.Text, c.want) || strings.Contains(p.Text, "\x1b") || p.Severe != (i >= 2) {
			t.Errorf("%+v, want %q", p, c.want)
		}
	}
	if h := r.History(); h.Problems(noon.Add(day))[0].Severe || h.Problems(noon.Add(shownFor)) != nil {
		t.Error("the finding does not expire")
	}
	corrected := noon.AddDate(0, 2, 0)
	r.Redate(corrected)
	if !r.History().Recent(corrected) {
		t.Error("setting the clock hides the finding")
	}
	os.WriteFile(r.file("history"), []byte(`{"unclean":[{`), 0o600)
	if r, _ = begin(t, dir, 9, Evidence{}); len(r.History().Unclean) != 1 {
		t.Errorf("after a corrupt history: %v", r.History())
	}
}

func TestRebootsAreLimited(t *testing.T) {
	dir := t.TempDir()
	for i, hour := range []int{0, 1, 2, 23, 24} {
		r, _ := begin(t, dir, i, Evidence{})
		if got := r.AllowReboot(noon.Add(time.Duration(hour) * time.Hour)); got != (hour != 23) {
			t.Errorf("after %d hours: %v", hour, got)
		}
	}
}

func TestABusyLogIsSavedRarely(t *testing.T) {
	var p Pacer
	writes := 0
	for now := time.Duration(0); now < day; now += 5 * time.Second {
		if p.Allow(now) {
			writes++
		}
	}
	if writes != 144+saveBurst {
		t.Errorf("%d writes in a day", writes)
	}
}

func FuzzPstore(f *testing.F) {
	f.Add([]byte("Panic#1 Part1\n<0>text\n"))
	f.Fuzz(func(t *testing.T, content []byte) {
		if log, files := ReadPstore(fstest.MapFS{"dmesg-1": {Data: content}}); len(log) > len(content)+len(lostReason) || len(files) != 1 {
			t.Errorf("%q from %v", log, files)
		}
	})
}
