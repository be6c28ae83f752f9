package appliance

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestTrimAll(t *testing.T) {
	for _, c := range []struct {
		name           string
		steps, allowed uint64
		last, wantErr  error
		want           uint64
	}{
		{"to the end", 5, 100, unix.EINVAL, nil, 5},
		{"interrupted", 5, 2, unix.EINVAL, nil, 2},
		{"unsupported", 0, 100, unix.EOPNOTSUPP, unix.EOPNOTSUPP, 0},
		{"invalid at once", 0, 100, unix.EINVAL, unix.EINVAL, 0},
		{"failing disk", 3, 100, unix.EIO, unix.EIO, 3},
	} {
		calls := uint64(0)
		got, err := trimAll(func(start uint64) (uint64, error) {
			if start != calls*trimStep {
				t.Errorf("%s: step %d starts at %d", c.name, calls, start)
			}
			if calls++; calls > c.steps {
				return 0, c.last
			}
			return 1, nil
		}, func() bool { return calls < c.allowed })
		if got != c.want || !errors.Is(err, c.wantErr) {
			t.Errorf("%s: got %d, %v; want %d, %v", c.name, got, err, c.want, c.wantErr)
		}
	}
}

func TestTrimDue(t *testing.T) {
	stamp := filepath.Join(t.TempDir(), trimmedName)
	if !trimDue(stamp, time.Now()) {
		t.Error("a new partition is not trimmed")
	}
	writeAged(t, stamp, "", 0)
	for days, want := range map[int]bool{0: false, 6: false, 8: true, -1: false, -400: true} {
		if got := trimDue(stamp, time.Now().AddDate(0, 0, days)); got != want {
			t.Errorf("after %d days: due is %v", days, got)
		}
	}
}

func TestFileSystemErrorsAreLogged(t *testing.T) {
	v := volume{dir: t.TempDir(), sys: t.TempDir()}
	device, err := v.device()
	link := filepath.Join(v.sys, "dev/block", device)
	if err = errors.Join(err, os.MkdirAll(filepath.Dir(link), 0o755), os.Symlink("../../devices/sda/sda3", link)); err != nil {
		t.Fatal(err)
	}
	for count, want := range map[string]bool{"0\n": false, "3\n": true} {
		writeAged(t, filepath.Join(v.sys, "fs/ext4/sda3/errors_count"), count, 0)
		var out strings.Builder
		v.warnOfErrors(slog.New(slog.NewTextHandler(&out, nil)))
		if strings.Contains(out.String(), "e2fsck") != want {
			t.Errorf("%q errors: logged %q", count, out.String())
		}
	}
}

// writeAged writes a file that was modified some time ago.
func writeAged(t *testing.T, name, text string, age time.Duration) {
	t.Helper()
	then := time.Now().Add(-age)
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o600), os.Chtimes(name, then, then)); err != nil {
		t.Fatal(err)
	}
}
