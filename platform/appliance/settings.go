package appliance

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/settings"
	"cairn/platform/plaintext"
	"cairn/platform/vfs"
)

// tryTime is how long changed settings stay in effect before they are rolled back, unless an admin
// confirms them. The rollback is needed because a bad change can lock out the admin who made it,
// and the machine has no keyboard.
const tryTime = 5 * time.Minute

// settingsStore holds the machine's settings. Confirmed settings are stored on the data partition.
// Changed settings are on trial: they are rolled back unless an admin confirms them in time.
// Settings on trial are stored only in tmpfs, so a reboot also rolls them back. Each change
// restarts the process, which then reads the settings from these files.
type settingsStore struct {
	kept  string // file with the confirmed settings
	tried string // tmpfs directory with the settings on trial and their deadline
	run   string // tmpfs directory with the files that the node reads
	read  func(file []byte) (settings.Settings, error)
	// admit, if not nil, can refuse valid settings. onCard tells whether they are from the boot partition.
	admit func(s settings.Settings, onCard bool) error
	// conceal, if not nil, changes valid settings before they are stored.
	conceal func(file []byte) ([]byte, error)
	now     func() time.Duration // time since boot, the same in every process
	log     *slog.Logger

	imported bool // this process has taken the settings from the boot partition

	mu       sync.Mutex        // held while settings are tried, confirmed or rolled back
	settings settings.Settings // the settings in effect
	shown    bool              // this process is running with the settings on trial
}

const (
	settingsName = "cairn.toml"
	untilName    = "until"
)

// settingsNames are the accepted names of cairn.toml on the boot partition. Some editors append
// .txt to a file name.
var settingsNames = []string{settingsName, settingsName + ".txt"}

// openSettings imports any settings file from the boot partition, and then loads the settings in
// effect.
func (m *machine) openSettings() *settingsStore {
	w := &settingsStore{
		kept: filepath.Join(dataDir, settingsName), tried: "/run/cairn-trial", run: "/run/cairn-settings", read: m.program.Settings, now: uptime, log: m.log,
		admit: m.crypt.admitSettings, conceal: m.withoutPassword,
	}
	for _, b := range m.boot.all() {
		if taken, err := w.take(b.dir, b.change); err != nil {
			m.log.Error("cannot import the settings on the boot partition: fix the file and restart the machine", "error", err)
			m.report("cannot import the settings on the boot partition: " + err.Error())
		} else if taken {
			w.imported = true
			m.log.Info("imported the settings from the boot partition")
		}
	}
	if err := w.open(); err != nil {
		m.log.Error("cannot load the machine's settings: continuing without them", "error", err)
		m.report("cannot load the machine's settings: " + err.Error())
	}
	return w
}

// uptime returns the time since boot, including time spent suspended.
func uptime() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		panic(err) // every kernel that runs cairn has this clock
	}
	return time.Duration(t.Nano())
}

// take moves a settings file from the boot partition to the data partition, and reports whether
// there was such a file. It wipes the original, because the file may contain the join secret and
// any computer can read the boot partition.
//
// The move survives a power failure: the original is removed only after the copy is durable.
func (w *settingsStore) take(boot string, change func(func() error) error) (bool, error) {
	from := findFile(boot, settingsNames...)
	if from == "" {
		return false, nil
	}
	file, err := plaintext.ReadFile(from)
	if err != nil {
		return false, err
	}
	// The file holds only zeros: a power failure interrupted an earlier wipe after the file was
	// overwritten but before it was deleted.
	if len(file) > 0 && len(bytes.Trim(file, "\x00")) == 0 {
		return false, change(func() error { return wipe(from, len(file)) })
	}
	// An interrupted copy leaves an empty file, because FAT writes the directory entry before the
	// content.
	if len(bytes.TrimSpace(file)) == 0 {
		return false, fmt.Errorf("%s is empty: copy it again, and eject the SD card before removing it", filepath.Base(from))
	}
	stored, err := w.check(file, true)
	if err != nil {
		return false, fmt.Errorf("%s: %w", filepath.Base(from), err)
	}
	if err := vfs.WriteFile(vfs.OS(), w.kept, stored); err != nil {
		return false, fmt.Errorf("save the settings: %w", err)
	}
	return true, change(func() error { return wipe(from, len(file)) })
}

// check returns valid settings in the form in which they are stored.
func (w *settingsStore) check(file []byte, onCard bool) ([]byte, error) {
	s, err := w.read(file)
	if err == nil && w.admit != nil {
		err = w.admit(s, onCard)
	}
	if err == nil && w.conceal != nil {
		return w.conceal(file)
	}
	return file, err
}

// wipe overwrites a file and then deletes it, because deleting alone leaves the content on the SD
// card.
func wipe(name string, size int) error {
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, size))
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("wipe %s: %w", filepath.Base(name), err)
	}
	if err := os.Remove(name); err != nil {
		return err
	}
	return vfs.OS().SyncDir(filepath.Dir(name))
}

// file returns the text of the settings in effect, or nil if there are none.
func (w *settingsStore) file() ([]byte, error) {
	name := w.kept
	if w.left() > 0 {
		name = filepath.Join(w.tried, settingsName)
	}
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return text, err
}

// open loads the settings in effect.
func (w *settingsStore) open() error {
	text, err := w.file()
	if err != nil {
		return err
	}
	s, err := w.read(text)
	if err == nil {
		w.settings, w.shown = s, w.left() > 0
	}
	return err
}

// try stores new settings provisionally: they are rolled back unless an admin confirms them within
// tryTime. The caller must then restart the node.
func (w *settingsStore) try(file []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	file, err := w.check(file, false)
	if err != nil {
		return err
	}
	w.shown = false
	if err := os.RemoveAll(w.tried); err != nil {
		return err
	}
	if err := os.Mkdir(w.tried, 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(w.tried, settingsName), file, 0o600); err != nil {
		return err
	}
	until := strconv.FormatInt(int64(w.now()+tryTime), 10)
	return os.WriteFile(filepath.Join(w.tried, untilName), []byte(until), 0o600)
}

// left returns the time until unconfirmed settings are rolled back. It returns 0 if there are no
// such settings, or if their deadline has passed.
func (w *settingsStore) left() time.Duration {
	text, _ := os.ReadFile(filepath.Join(w.tried, untilName)) // a missing file means no trial
	until, _ := strconv.ParseInt(string(text), 10, 64)
	return max(time.Duration(until)-w.now(), 0)
}

// errNoTrial is returned when an admin confirms changed settings, but none are waiting for
// confirmation.
var errNoTrial = errors.New("no settings are on trial: they were already confirmed or rolled back")

// errNotShown is returned when an admin confirms changed settings before the node has restarted
// with them. Such a confirmation would not prove that the machine is still reachable with the new
// settings.
var errNotShown = errors.New("the node has not restarted with the new settings yet: confirm them after it has")

// confirm makes the changed settings permanent, so that they are not rolled back.
func (w *settingsStore) confirm() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.left() == 0 {
		return errNoTrial
	}
	if !w.shown {
		return errNotShown
	}
	file, err := os.ReadFile(filepath.Join(w.tried, settingsName))
	if err != nil {
		return err
	}
	if err := vfs.WriteFile(vfs.OS(), w.kept, file); err != nil {
		return fmt.Errorf("save the settings: %w", err)
	}
	return os.RemoveAll(w.tried)
}

// undo rolls back changed settings that were not confirmed in time, and reports whether it did. The
// caller must then restart the node.
func (w *settingsStore) undo() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, err := os.Stat(filepath.Join(w.tried, untilName)); err != nil || w.left() > 0 {
		return false
	}
	if err := os.RemoveAll(w.tried); err != nil {
		w.log.Error("cannot roll back the settings", "error", err)
		return false
	}
	return true
}

func (w *settingsStore) admin() (name, password string) {
	return w.settings.Admin.Name, w.settings.Admin.Password
}

// forgetAdmin removes [admin] from the stored settings, once the cluster has an admin.
func (w *settingsStore) forgetAdmin() error {
	w.settings.Admin = settings.Admin{}
	return vfs.WriteFile(vfs.OS(), w.kept, w.settings.WithoutAdmin)
}

// commandLine writes the node's configuration files, and returns the arguments that start the node
// with them.
func (w *settingsStore) commandLine(log *slog.Logger) []string {
	args := []string{"start", "--data", nodeDir}
	if len(bytes.TrimSpace(w.settings.Node)) == 0 {
		log.Warn("this node has no settings and is unreachable: put a cairn.toml on the boot partition")
		return args
	}
	config, secret := filepath.Join(w.run, settingsName), filepath.Join(w.run, "secret")
	err := errors.Join(os.MkdirAll(w.run, 0o700), os.WriteFile(config, w.settings.Node, 0o600), os.WriteFile(secret, []byte(w.settings.Secret), 0o600))
	if err != nil {
		log.Error("cannot write the node's configuration: starting the node without it", "error", err)
		return args
	}
	args = append(args, "--config", config)
	if strings.TrimSpace(w.settings.Secret) != "" {
		args = append(args, "--secret-file", secret)
	}
	return args
}
