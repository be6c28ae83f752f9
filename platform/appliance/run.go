package appliance

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/boot"
	"cairn/platform/appliance/firstboot"
	"cairn/platform/appliance/network"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/setup"
	"cairn/platform/appliance/status"
	"cairn/platform/identity"
)

// Program is the cairn program, as the appliance runs it.
type Program struct {
	// Run runs a cairn command line until ctx is done, and returns its exit code. The node offers
	// the machine's operations in its HTTP API. They are nil for other commands.
	Run func(ctx context.Context, machine *status.Operations, args []string, out, errs io.Writer) int
	// Settings parses the content of a cairn.toml.
	Settings func(file []byte) (settings.Settings, error)
	// SiteFile, if not nil, parses a site file from the boot partition.
	SiteFile firstboot.Load
	// Assets serves the web console's files below /ui/. If it is nil, there is no setup in a browser.
	// Otherwise SiteFile and FindCluster are required.
	Assets http.Handler
	// FindCluster returns the host:port of a node that has the secret. Without an address, it searches.
	FindCluster func(ctx context.Context, secret identity.Secret, address string) (string, error)
	// WithNetwork, if not nil, returns a cairn.toml with other addresses and time servers.
	WithNetwork func(file []byte, n status.Network) (string, error)
	// SharedSettings, if not nil, returns the part of a cairn.toml that suits a further machine.
	SharedSettings func(file []byte) (string, error)
	// WithoutMembership returns the part of a cairn.toml that stays when the machine joins as a new node.
	WithoutMembership func(file []byte) (string, error)
	// AfterReset returns the cairn.toml that a factory reset keeps. If it is nil, the file is unchanged.
	AfterReset func(file []byte, r settings.Reset) (string, error)
	// HashPassword returns a password-hash for [admin], and WithAdminHash replaces the password of a
	// cairn.toml with one. If HashPassword is nil, the machine stores the password itself.
	HashPassword  func(name, password string) (string, error)
	WithAdminHash func(file []byte, hash string) (string, error)
	// OnTrial, if not nil, is called before Run if the machine may still return to the other A/B
	// slot, as when the running version is newly installed. The channel is closed once the version is
	// permanent. The program calls rollBack if the version can never pass its trial.
	OnTrial func(kept <-chan struct{}, rollBack func(reason string))
}

const (
	// startPause is the delay before the node is restarted after an unplanned exit.
	startPause = 5 * time.Second
	// brokenPause is how long a machine that failed to start displays the error before it reboots.
	brokenPause = 10 * time.Minute
)

// essentialModules are the kernel modules that are loaded explicitly, because no device requests
// them. One of them is evdev, which the power button needs. A button with a built-in driver appears
// before PID 1 starts, so PID 1 misses the button's request for that module.
var essentialModules = []string{
	"evdev", "ext4", "vfat", "nls_cp437", "nls_ascii", "efivarfs", "efi_pstore", "ledtrig_timer", "zram",
	"8021q", "tcp_diag", "udp_diag", "sch_ingress", "cls_bpf",
}

// machine holds the state of the running appliance.
type machine struct {
	program       Program
	log           *slog.Logger
	hardware      *hardware
	disk          disk
	data          volume
	boot          *bootPartition // nil if the boot partition is unusable
	versions      *versions
	settingsStore *settingsStore
	moves         mover
	crypt         encryption
	screen        io.Writer
	setup         atomic.Pointer[setup.Server] // nil unless a setup has started
	installedOn   string                       // describes the disk to which the system has moved, or is ""
	reconfigured  bool                         // see boot.Facts
	began         time.Time
	crash         string // stack trace of the crash that ended the previous boot, or ""
	reported      string // uptime at which an earlier process last wrote a failure report, or ""

	mu      sync.Mutex // protects service; no other lock is taken while it is held
	service service

	ending     *ending
	node       *local
	network    atomic.Pointer[network.State] // nil until the first interface appears
	clock      wallClock
	membership atomic.Pointer[func() status.Membership] // see status.Operations.OnReset
	lights     lights
	peers      peerList
}

// Run is the main function of PID 1. It does not return.
func Run(program Program) {
	// Ctrl-Alt-Del makes the kernel send SIGINT, which would end the process if it were not
	// handled.
	keys := make(chan os.Signal, 1)
	signal.Notify(keys, syscall.SIGINT)
	mounted := mountAll(kernelMounts)
	out, err := OpenKernelLog()
	if err != nil {
		panic(errors.Join(mounted, err)) // the kernel prints the panic and reboots
	}
	m := &machine{program: program, log: slog.New(slog.NewTextHandler(out, nil)), began: time.Now(), reported: os.Getenv(reportedVariable), ending: newEnding(), lights: lights{"/sys/class/leds"}, node: newLocal()}
	m.data, m.moves.drives, m.screen = dataVolume, ownDrives, out
	showCrashes()
	if mounted != nil {
		m.log.Error("cannot mount some of the kernel's virtual file systems", "error", mounted)
	}
	_ = unix.Reboot(unix.LINUX_REBOOT_CMD_CAD_OFF) // on failure, Ctrl-Alt-Del reboots immediately
	go func() {
		<-keys
		m.ending.now(reboot)
	}()
	end, err := m.prepare()
	switch {
	case err != nil:
		m.log.Error("the machine cannot start", "error", err)
		m.fail(err)
	case end == boot.RunNode:
		m.runNode()
	case end == boot.Reboot:
		m.ending.set(reboot)
	}
	m.expectProgress(stopMax)
	m.closeSetup()
	m.ending.stop() // background tasks must not mistake the unmounting below for a failed disk
	if how := m.ending.get(); how >= reboot {
		shutDown(how, []string{dataDir, bootDir}, m.log)
	}
	// Re-execute PID 1, so that no state of the old node survives. The file systems stay mounted.
	panic(unix.Exec("/init", []string{"/init"}, os.Environ()))
}

// runNode returns once the node has exited, and m.ending says what follows.
func (m *machine) runNode() {
	if m.versions.kept != nil && m.program.OnTrial != nil {
		m.program.OnTrial(m.versions.kept, m.versions.reject)
	}
	code := -1
	if m.ending.ctx.Err() == nil {
		go m.serveBrowsers(m.settingsStore.settings)
		start := m.settingsStore.commandLine(m.log)
		code = m.program.Run(m.ending.ctx, m.operations(), start, m.screen, m.screen)
		m.expectProgress(stopMax)
		m.handOver(start, m.screen)
	}
	m.expectProgress(stopMax)
	m.closeSetup()
	m.moves.stop()
	m.afterExit(code)
}

// prepare starts the hardware, finds the boot disk, and takes the steps of package boot.
func (m *machine) prepare() (end boot.Step, err error) {
	loaded := make(chan *hardware, 1)
	m.expectProgress(diskTimeout + stopMax)
	go m.guard(loaded)
	if m.hardware, err = newHardware(m.log); err != nil {
		return end, err
	}
	devices, err := listenForDevices()
	if err != nil {
		return end, err
	}
	m.hardware.want(essentialModules...)
	m.hardware.scan("/sys")
	go m.watchDevices(devices)
	go m.reportDrivers()
	m.expectProgress(diskTimeout + stopMax) // a disk can hang at any of the steps below
	loaded <- m.hardware.clone()
	m.lights.show(starting)
	// The EFI variables file system is mounted under /sys.
	_ = mountAll([]mount{{"efivarfs", efiVariables, "efivarfs", restrictedFlags, ""}}) // not every machine has EFI
	guessed := m.setClock(false)
	if mounted(dataDir) { // still mounted from before PID 1 re-executed itself
		if err := m.data.attached(); err != nil {
			return end, err
		}
	}
	if m.disk, err = m.ownDisk(); err != nil {
		return end, err
	}
	if m.boot, err = openBoot(m.disk); err != nil {
		m.log.Error("cannot read the boot partition: settings placed there are ignored, and updates are disabled", "error", err)
	}
	return boot.Run(booting{m, guessed})
}

// fail handles a failed boot. If the running version is newly installed and still on trial, it is
// rolled back. Otherwise the machine displays the error and reboots after brokenPause.
func (m *machine) fail(err error) {
	m.lights.show(broken)
	if m.versions != nil {
		m.versions.goBack(err.Error())
	}
	m.expectProgress(brokenPause + stopMax)
	if errors.Is(err, errDiskRemoved) {
		m.restartForDisk(err)
	} else {
		m.report(err.Error())
		m.ending.wait(brokenPause)
	}
	m.ending.set(reboot)
}

// watchDevices loads the modules for hotplugged devices, and watches input devices for the power
// button.
func (m *machine) watchDevices(devices events) {
	buf := make([]byte, 64<<10)
	push := func() { m.ending.now(powerOff) }
	inputs, _ := filepath.Glob("/dev/input/event*") // the pattern is valid
	for _, name := range inputs {
		go awaitButton(name, push)
	}
	for {
		device, missed, err := devices.next(buf)
		if err != nil {
			m.log.Error("cannot receive hotplug events: newly connected devices will not be detected", "error", err)
			return
		}
		if missed {
			m.hardware.scan("/sys")
			continue
		}
		if alias := device["MODALIAS"]; alias != "" {
			m.hardware.device(alias)
		}
		if device["SUBSYSTEM"] == "input" && device["DEVNAME"] != "" {
			go awaitButton("/dev/"+device["DEVNAME"], push)
		}
	}
}
