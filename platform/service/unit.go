package service

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
	"unicode"
)

// Unit is the systemd service installed by cairn's distribution packages. Its methods require root.
type Unit struct {
	// DropIn is the path of the drop-in file that sets a non-default data directory. The packages'
	// scripts read it too.
	DropIn string
	// Usual is the default data directory.
	Usual string
	// Systemctl runs systemctl and returns its output.
	Systemctl func(args ...string) (string, error)
}

// Cairn returns the Unit of this machine's cairn service.
func Cairn() Unit {
	return Unit{DropIn: "/etc/systemd/system/cairn.service.d/data.conf", Usual: "/var/lib/cairn", Systemctl: systemctl}
}

// ErrNoUnit means that the service is not installed or systemd is not running.
var ErrNoUnit = errors.New("the cairn service is not installed on this machine, or systemd is not running")

func systemctl(args ...string) (string, error) {
	// the check that sd_booted(3) uses to detect systemd
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return "", ErrNoUnit
	}
	out, err := exec.Command("systemctl", args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return strings.TrimSpace(string(out)), nil
}

const (
	unitName    = "cairn.service"
	environment = `Environment="CAIRN_DATA=`
	unitPoll    = 100 * time.Millisecond
)

// Check returns ErrNoUnit if the service is not installed.
func (u Unit) Check() error {
	state, err := u.Systemctl("show", "--property=LoadState", "--value", unitName)
	if err == nil && state != "loaded" {
		err = ErrNoUnit
	}
	return err
}

// Data returns the service's data directory.
func (u Unit) Data() string {
	b, _ := os.ReadFile(u.DropIn) // without the file, the default applies
	for line := range strings.Lines(string(b)) {
		if rest, ok := strings.CutPrefix(strings.TrimSpace(line), environment); ok {
			return strings.TrimSuffix(rest, `"`)
		}
	}
	return u.Usual
}

// SetData sets the service's data directory, effective at its next start. The service refuses to
// start if a non-default directory is empty, so that an unmounted disk is not mistaken for a new
// node.
func (u Unit) SetData(dir string) error {
	// These characters are special in systemd.syntax(7) and systemd.unit(5).
	if strings.ContainsFunc(dir, func(r rune) bool { return unicode.IsControl(r) || strings.ContainsRune(`"\%'`, r) }) {
		return fmt.Errorf("%q contains a character that is not allowed in a systemd unit file: choose another name", dir)
	}
	if dir == u.Usual {
		if err := os.Remove(u.DropIn); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	} else {
		text := "# Written by `cairn data move`. It counts more than data in cairn.toml.\n" +
			"[Unit]\nRequiresMountsFor=\"" + dir + "\"\n\n" +
			"[Service]\n" + environment + dir + "\"\nEnvironment=CAIRN_REQUIRE_DATA=true\nReadWritePaths=\"" + dir + "\"\n"
		if err := os.MkdirAll(filepath.Dir(u.DropIn), 0o755); err != nil {
			return err
		}
		next := u.DropIn + ".new" // systemd reads only *.conf files
		if err := os.WriteFile(next, []byte(text), 0o644); err != nil {
			return err
		}
		if err := os.Rename(next, u.DropIn); err != nil {
			return err
		}
	}
	_, err := u.Systemctl("daemon-reload")
	return err
}

// Stop returns when the service has stopped.
func (u Unit) Stop() error {
	_, err := u.Systemctl("stop", unitName)
	return err
}

// Start starts the service and waits up to timeout. It returns true once the node serves clients,
// and false if the node is still waiting, for example for the rest of its cluster. It returns an
// error if the node fails to start.
func (u Unit) Start(timeout time.Duration) (serves bool, err error) {
	if _, err := u.Systemctl("start", "--no-block", unitName); err != nil {
		return false, err
	}
	for until := time.Now().Add(timeout); time.Now().Before(until); time.Sleep(unitPoll) {
		text, err := u.Systemctl("show", "--property=ActiveState,NRestarts", unitName)
		if err != nil {
			return false, err
		}
		switch {
		case strings.Contains(text, "ActiveState=active"):
			return true, nil
		case !strings.Contains(text, "NRestarts=0"), strings.Contains(text, "ActiveState=failed"):
			return false, errors.New("the node exited shortly after starting: see journalctl -u cairn")
		}
	}
	return false, nil
}
