package appliance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"time"

	"cairn/platform/appliance/bundle"
	"cairn/platform/appliance/claim"
	"cairn/platform/appliance/firstboot"
	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/move"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/setup"
	"cairn/platform/unixsocket"
	"cairn/platform/vfs"
)

// blinkTime is how long a machine identifies itself.
const blinkTime = 15 * time.Second

// awaitOwner blocks while the machine is unclaimed.
func (m *machine) awaitOwner() error {
	if m.program.Assets == nil || m.ending.get() != restartAfterExit { // the power button may have been pressed
		return nil
	}
	server, err := m.openSetup()
	if err != nil { // a node would create data, and the machine could never be claimed
		return fmt.Errorf("start the setup: %w", err)
	}
	m.setup.Store(server)
	if server == nil || m.settingsStore.settings.Secret != "" { // a setup that resumes has its settings in effect
		return nil
	}
	select {
	case <-m.ending.ctx.Done():
	case <-server.Claimed():
		if !server.Coordinates() {
			server.Close()
		}
		m.reconfigured = m.settingsStore.open() != nil || changesMachine(m.settingsStore.settings)
	}
	return nil
}

func (m *machine) closeSetup() {
	if server := m.setup.Swap(nil); server != nil {
		server.Close()
	}
}

// changesMachine reports whether settings have more than the node's part, as those of an adoption may.
func changesMachine(s settings.Settings) bool {
	s.Secret, s.Admin, s.Node, s.WithoutAdmin = "", settings.Admin{}, nil, nil
	s.Encryption, s.ConsolePort = settings.Encryption{}, ""
	return !reflect.ValueOf(s).IsZero()
}

// openSetup returns nil if the machine is not claimable, and has no setup to finish.
func (m *machine) openSetup() (server *setup.Server, err error) {
	why := whyNotClaimable(setupMode(os.DirFS("/")), dataDir, m.cardDirs())
	if why == "" {
		if err := m.checkOtherDisks(); err != nil {
			return nil, err
		}
		return setup.Open(m.setupConfig(), m.setupDeps())
	}
	if len(bytes.TrimSpace(m.settingsStore.settings.Node)) == 0 {
		m.log.Warn("this machine cannot be set up in a browser, because " + why)
	}
	server, err = setup.Resume(m.setupConfig(), m.setupDeps(), m.settingsStore.settings.Secret)
	if err != nil {
		m.log.Error("cannot finish the setup: check the security policy in the console", "error", err)
	}
	return server, nil
}

func (m *machine) setupConfig() setup.Config {
	return setup.Config{
		Dir: filepath.Join(dataDir, "setup"), SettingsFile: m.settingsStore.kept,
		Version: m.versions.release.Version, Board: m.versions.release.Board, NeedsCode: setupMode(os.DirFS("/")) == bundle.SetupCode,
	}
}

func allowsSetup(mode string) bool { return mode == bundle.SetupOpen || mode == bundle.SetupCode }

// checkOtherDisks fails if a disk has the data of an earlier system, which a new owner could erase.
func (m *machine) checkOtherDisks() error {
	m.settle()
	s, err := m.snapshot()
	if disks := move.OtherData(s); err == nil && disks != "" {
		return fmt.Errorf("there are cairn data on %s: to continue with them, set data in [disks] of cairn.toml; "+
			"to set up a new machine, disconnect or erase that disk", disks)
	}
	return err
}

// cardDirs returns the directories in which an operator may have put files, or nil if they are unreadable.
func (m *machine) cardDirs() (dirs []string) {
	if m.boot == nil || (m.boot.setup == nil && m.disk.number(gpt.SetupName) > 0) {
		return nil
	}
	for _, b := range m.boot.all() {
		dirs = append(dirs, b.dir)
	}
	return dirs
}

func setupMode(root fs.FS) string {
	mode, err := fs.ReadFile(root, bundle.SetupFile)
	if errors.Is(err, fs.ErrNotExist) {
		return bundle.SetupOpen
	}
	return string(mode)
}

// whyNotClaimable returns "" only if the machine certainly has nothing of an owner's. Files count even
// if they are invalid.
func whyNotClaimable(mode, data string, cardDirs []string) string {
	if !allowsSetup(mode) {
		return "its image was built without the setup"
	}
	if len(cardDirs) == 0 {
		return "a partition that may hold its settings is unreadable"
	}
	for _, dir := range cardDirs {
		names := append([]string{firstboot.FileName, firstboot.FileName + ".txt"}, settingsNames...)
		if file := findFile(dir, names...); file != "" {
			return "it was given a " + filepath.Base(file)
		}
	}
	for _, name := range []string{settingsName, siteFileDir, filepath.Base(nodeDir)} {
		if _, err := os.Lstat(filepath.Join(data, name)); !errors.Is(err, fs.ErrNotExist) {
			return "it has settings or data; a factory reset erases them"
		}
	}
	return ""
}

func (m *machine) setupDeps() setup.Deps {
	display := &setup.Display{Screen: m.screen, Log: m.log}
	var blinking atomic.Bool
	return setup.Deps{
		FS: vfs.OS(), Log: m.log, Uptime: uptime, Listen: net.Listen, Peers: claim.LAN(), Show: display.Show,
		Assets: m.program.Assets, Settings: m.program.Settings, SiteFile: m.program.SiteFile,
		Name: m.hostName, ProbeTPM: probeTPM, HashPassword: m.program.HashPassword, WithoutPassword: m.withoutPassword,
		Encrypt: func(files map[string][]byte) error {
			if err := m.crypt.mayEncrypt(); err != nil {
				return err
			}
			return orderEncryption(files)
		},
		SetClock: m.setClockTo, Blink: func() {
			if blinking.Swap(true) {
				return
			}
			_, _ = io.WriteString(m.screen, "******** This is "+m.hostName()+" ********\n") // the LED shows it too
			m.lights.show(identifying)
			time.AfterFunc(blinkTime, func() {
				m.lights.show(map[bool]ledState{true: serving, false: starting}[m.health().Joined])
				blinking.Store(false)
			})
		},
		Node: setup.Node{
			Socket: unixsocket.Path(nodeDir), Call: m.node.call,
			FindCluster: m.program.FindCluster, Restore: m.restoreBackup,
		},
	}
}

// hostName returns the first label of the host name, or "" until the network has set it.
func (m *machine) hostName() string {
	name, err := os.Hostname()
	if err != nil || m.network.Load() == nil || name == "(none)" {
		return ""
	}
	name, _, _ = strings.Cut(strings.ToLower(name), ".")
	return name
}

// restoreBackup runs `cairn restore`. The keys are stored only in tmpfs.
func (m *machine) restoreBackup(ctx context.Context, file string, o setup.RestoreOptions) (string, error) {
	dir, err := os.MkdirTemp(runtimeDir, "keys")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(dir) }() // or the next boot forgets them
	args := []string{"restore", file, "--quiet"}
	if o.KeepExpired {
		args = append(args, "--keep-expired")
	}
	for flag, key := range map[string][]byte{"passphrase-file": []byte(o.Passphrase), "identity": o.Identity} {
		if len(key) == 0 {
			continue
		}
		args = append(args, "--"+flag, filepath.Join(dir, flag))
		if err := os.WriteFile(filepath.Join(dir, flag), key, 0o600); err != nil {
			return "", err
		}
	}
	var out bytes.Buffer
	code := m.program.Run(ctx, nil, args, &out, &out)
	names := strings.NewReplacer(file, "the backup", "cairn: restore: ", "", dir+"/", "")
	report := names.Replace(strings.TrimSpace(out.String()))
	if code != 0 {
		return "", errors.New(report)
	}
	return report, nil
}
