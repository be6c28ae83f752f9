package appliance

import (
	"context"
	"errors"
	"fmt"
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

	"cairn/platform/appliance/firstboot"
	"cairn/platform/appliance/network"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/slot"
	"cairn/platform/appliance/status"
	"cairn/platform/identity"
)

// Program is the cairn program, as the appliance runs it.
type Program struct {
	// Run runs a cairn command line until ctx is done, and returns its exit code. The node adds the
	// endpoints in the pages argument to its HTTP port.
	Run func(ctx context.Context, pages []Page, args []string, out, errs io.Writer) int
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
	// OnTrial, if not nil, is called before Run if the machine may still return to the other A/B
	// slot, as when the running version is newly installed. The channel is closed once the version is
	// permanent.
	OnTrial func(kept <-chan struct{})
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
	began         time.Time
	crash         string // stack trace of the crash that ended the previous boot, or ""
	reported      string // uptime at which an earlier process last wrote a failure report, or ""

	mu      sync.Mutex // protects service; no other lock is taken while it is held
	service service

	ending     *ending
	node       *local
	network    atomic.Pointer[network.State] // nil until the first interface appears
	clock      wallClock
	resetCheck atomic.Pointer[func() error] // see status.Operations.OnReset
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
	m.data, m.moves.drives = dataVolume, ownDrives
	showCrashes()
	if mounted != nil {
		m.log.Error("cannot mount some of the kernel's virtual file systems", "error", mounted)
	}
	_ = unix.Reboot(unix.LINUX_REBOOT_CMD_CAD_OFF) // on failure, Ctrl-Alt-Del reboots immediately
	go func() {
		<-keys
		m.ending.now(reboot)
	}()
	if err := m.prepare(); err != nil {
		m.log.Error("the machine cannot start", "error", err)
		m.fail(err)
	}
	if m.versions.kept != nil && program.OnTrial != nil {
		program.OnTrial(m.versions.kept)
	}
	stopSetup := m.awaitOwner(out)
	code := -1
	if m.ending.ctx.Err() == nil {
		start := m.settingsStore.commandLine(m.log)
		code = m.program.Run(m.ending.ctx, m.pages(), start, out, out)
		m.expectProgress(stopMax)
		m.handOver(start, out)
	}
	m.expectProgress(stopMax)
	stopSetup()
	m.moves.stop()
	m.afterExit(code)
	m.ending.stop() // background tasks must not mistake the unmounting below for a failed disk
	// Read the exit action only now, because the power button may have been pressed while afterExit
	// was waiting.
	if how := m.ending.get(); how >= reboot {
		shutDown(how, []string{dataDir, bootDir}, m.log)
	}
	// Restart the node by re-executing PID 1, so that no state of the old node survives. The file
	// systems stay mounted.
	err = unix.Exec("/init", []string{"/init"}, os.Environ())
	panic(err)
}

// prepare makes the machine ready for the node.
func (m *machine) prepare() (err error) {
	if m.hardware, err = newHardware(m.log); err != nil {
		return err
	}
	devices, err := listenForDevices()
	if err != nil {
		return err
	}
	m.hardware.want(essentialModules...)
	m.hardware.scan("/sys")
	go m.watchDevices(devices)
	go m.reportDrivers()
	m.expectProgress(diskTimeout + stopMax) // a disk can hang at any of the steps below
	go m.guard(m.hardware.clone())
	m.lights.show(starting)
	// The EFI variables file system is mounted under /sys.
	_ = mountAll([]mount{{"efivarfs", efiVariables, "efivarfs", restrictedFlags, ""}}) // not every machine has EFI
	guessed := m.setClock(false)
	if mounted(dataDir) { // still mounted from before PID 1 re-executed itself
		if err := m.data.attached(); err != nil {
			return err
		}
	}
	if m.disk, err = m.ownDisk(); err != nil {
		return err
	}
	if m.boot, err = openBoot(m.disk); err != nil {
		m.log.Error("cannot read the boot partition: settings placed there are ignored, and updates are disabled", "error", err)
	}
	if m.versions = m.openVersions(); m.versions.lost {
		return errors.New("this version is on trial, but cannot find the boot partition or the A/B slot that it booted from")
	}
	if m.boot != nil {
		loader, booted := bootLoader("/sys", "/proc")
		m.versions.noteFallback(slot.Partition{Root: bootDir}, loader, booted)
	}
	m.crypt.encryptionDeps = m.encryptionDeps()
	dataSize, err := m.openData()
	if err != nil && m.crypt.on() && m.crypt.vault.Locked() {
		return fmt.Errorf("%w. Nothing on the data partition was changed, and the recovery key opens it", err)
	}
	if err != nil {
		return fmt.Errorf("%w. Nothing on the data partition was changed; a factory reset erases it", err)
	}
	m.setClock(guessed) // check the clock again, now that the time saved on the data partition is readable
	if err := m.crypt.settle(); err != nil {
		return err
	}
	m.data.warnOfErrors(m.log)
	dropStaleCopies(nodeDir, m.log)
	m.settingsStore = m.openSettings()
	m.takeSiteFile()
	if err := m.finishMoves(); err != nil {
		return err
	}
	m.recordCrashes()
	m.recordBoot()
	m.saveKernelOptions()
	m.growData(dataSize)
	m.tune()
	m.connect()
	m.crypt.startKeys()
	if err := m.manage(); err != nil {
		return err
	}
	go m.watchMoves(m.settingsStore.settings.Disks)
	go m.supervise()
	m.expectProgress(0) // clear the watchdog deadline: the node may take arbitrarily long to open its data
	go m.watchData()
	go m.trimPeriodically()
	return nil
}

// fail handles a failed boot. If the running version is newly installed and still on trial, it is
// rolled back. Otherwise the machine displays the error and reboots after brokenPause. fail does
// not return.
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
	m.expectProgress(stopMax)
	shutDown(max(m.ending.get(), reboot), []string{dataDir, bootDir}, m.log)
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
