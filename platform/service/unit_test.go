package service

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// fakeUnit is a service whose manager answers from a list.
func fakeUnit(t *testing.T, responses ...string) (Unit, *[]string) {
	var requested []string
	return Unit{
		DropIn: filepath.Join(t.TempDir(), "cairn.service.d/data.conf"), Usual: "/var/lib/cairn",
		Systemctl: func(args ...string) (string, error) {
			requested = append(requested, strings.Join(args, " "))
			if args[0] != "show" || len(responses) == 0 {
				return "", nil
			}
			response := responses[0]
			responses = responses[1:]
			return response, nil
		},
	}, &requested
}

func TestDataOfTheUnit(t *testing.T) {
	u, requested := fakeUnit(t)
	if at := u.Data(); at != u.Usual {
		t.Fatalf("the data are in %s at first", at)
	}
	for _, dir := range []string{"/mnt/ssd/cairn", "/media/My Disk/cairn"} {
		if err := u.SetData(dir); err != nil {
			t.Fatal(err)
		}
		if at := u.Data(); at != dir {
			t.Errorf("the data are in %q, want %q", at, dir)
		}
	}
	if !slices.Contains(*requested, "daemon-reload") {
		t.Error("systemd was not told")
	}
	for _, dir := range []string{"/mnt/a\"b", "/mnt/100%", "/mnt/a\nUser=root", `/mnt/a\b`} {
		if err := u.SetData(dir); err == nil {
			t.Errorf("%q was accepted", dir)
		}
	}
	if err := u.SetData(u.Usual); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(u.DropIn); !errors.Is(err, os.ErrNotExist) || u.Data() != u.Usual {
		t.Errorf("the file stays: %v", err)
	}
}

func TestStartOfTheUnit(t *testing.T) {
	for _, c := range []struct {
		name      string
		responses []string
		serves    bool
		fails     bool
	}{
		{"serves soon", []string{"NRestarts=0\nActiveState=activating", "NRestarts=0\nActiveState=active"}, true, false},
		{"ends again and again", []string{"NRestarts=0\nActiveState=activating", "NRestarts=1\nActiveState=activating"}, false, true},
		{"does not start", []string{"NRestarts=0\nActiveState=failed"}, false, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			u, _ := fakeUnit(t, c.responses...)
			serves, err := u.Start(time.Minute)
			if serves != c.serves || (err != nil) != c.fails {
				t.Errorf("it serves: %t, error %v", serves, err)
			}
		})
	}
	u, _ := fakeUnit(t)
	if serves, err := u.Start(0); serves || err != nil {
		t.Errorf("a node that waits for others serves: %t, error %v", serves, err)
	}
}
