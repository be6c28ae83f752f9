package appliance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/network"
	"cairn/platform/appliance/settings"
)

// Program is cairn, as a machine runs it whose only program it is.
type Program struct {
	// Run runs a command line until ctx ends, and returns its exit code. The node has pages at its
	// HTTP port.
	Run func(ctx context.Context, pages []Page, args []string, out, errs io.Writer) int
	// Settings reads a cairn.toml.
	Settings func(file []byte) (settings.Settings, error)
}

const (
	// startPause is how long the node is left alone that has ended by itself.
	startPause = 5 * time.Second
	// brokenPause is how long a machine that cannot start shows why, before it tries again.
	brokenPause = 10 * time.Minute
)

// always are modules that no device asks for. A power button that is built into the kernel is there
// before PID 1, and nothing asks for evdev then.
var always = []string{"evdev", "ext4", "vfat", "nls_cp437", "nls_ascii", "efivarfs", "8021q", "ledtrig_timer", "zram"}

// machine is the running machine.
type machine struct {
	program  Program
	log      *slog.Logger
	hardware *hardware
	disk     disk
	data     volume
	boot     *bootPartition // nil: the disk has none that works
	versions *versions
	wishes   *wishes
	began    time.Time
	reported string // by the process before: reportedVariable

	mu      sync.Mutex // protects service; a leaf
	service service

	ending  *ending
	node    *local
	network atomic.Pointer[network.State] // nil until the first card is there
	clock   wallClock
	lights  lights
}

// Run is the whole life of a machine. It does not return.
func Run(program Program) {
	// The keys Ctrl-Alt-Del have the kernel send a signal, and one that nobody waits for ends a
	// program.
	keys := make(chan os.Signal, 1)
	signal.Notify(keys, syscall.SIGINT)
	mounted := mountAll(kernels)
	out, err := OpenKernelLog()
	if err != nil {
		panic(errors.Join(mounted, err)) // the kernel shows it, and restarts the machine
	}
	m := &machine{program: program, log: slog.New(slog.NewTextHandler(out, nil)), began: time.Now(), reported: os.Getenv(reportedVariable), ending: newEnding(), lights: lights{"/sys/class/leds"}, node: newLocal()}
	m.data = dataVolume
	if mounted != nil {
		m.log.Error("the kernel's file systems are not all there", "error", mounted)
	}
	_ = unix.Reboot(unix.LINUX_REBOOT_CMD_CAD_OFF) // where it fails, the keys restart the machine at once
	go func() {
		<-keys
		m.ending.now(restart)
	}()
	if err := m.prepare(); err != nil {
		m.log.Error("the machine cannot start", "error", err)
		m.fail(err)
	}
	code := -1
	if m.ending.ctx.Err() == nil {
		code = m.program.Run(m.ending.ctx, m.pages(), m.wishes.commandLine(m.log), out, out)
	}
	m.afterExit(code)
	if how := m.ending.get(); how >= restart { // the button may be pressed during the pause too
		leave(how, []string{dataDir, bootDir}, m.log)
	}
	// A fresh process has nothing left over of the old one. What is mounted stays.
	err = unix.Exec("/init", []string{"/init"}, os.Environ())
	panic(err)
}

// prepare makes the machine ready for the node.
func (m *machine) prepare() (err error) {
	if m.hardware, err = ofRelease(m.log); err != nil {
		return err
	}
	devices, err := listenForDevices()
	if err != nil {
		return err
	}
	m.hardware.want(always...)
	m.hardware.look("/sys")
	go m.attend(devices)
	m.expectProgress(diskPatience + stopMax) // a disk can hang at any of the steps below
	go m.guard(m.hardware.clone())
	m.lights.show(starting)
	// The kernel's own file system for variables of the firmware has a place below /sys.
	_ = mountAll([]mount{{"efivarfs", "/sys/firmware/efi/efivars", "efivarfs", quiet, ""}}) // not every machine has them
	guessed := m.setClock(false)
	if mounted(dataDir) { // by the previous process
		if err := m.data.attached(); err != nil {
			return err
		}
	}
	if m.disk, err = m.ownDisk(); err != nil {
		return err
	}
	if m.boot, err = openBoot(m.disk); err != nil {
		m.log.Error("the boot partition cannot be read: the machine takes no settings from it and no updates", "error", err)
	}
	if m.versions = m.openVersions(); m.versions.lost {
		return errors.New("this version is on trial, and does not find the boot partition or its slot there")
	}
	if err := m.openData(); err != nil {
		return fmt.Errorf("%w. Nothing on the data partition was changed; a factory reset erases it", err)
	}
	m.setClock(guessed) // now with what the data partition remembers
	m.wishes = m.openWishes()
	m.tune()
	m.connect()
	if err := m.manage(); err != nil {
		return err
	}
	go m.attendNode()
	m.expectProgress(0) // the node may take any time to open its data
	go m.watchData()
	return nil
}

// fail ends a start that went wrong: a version on trial goes back to the one before. Otherwise the
// machine shows why, and tries again later. It does not return.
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
	leave(max(m.ending.get(), restart), []string{dataDir, bootDir}, m.log)
}

// attend gives devices that come later their modules, and listens to their buttons.
func (m *machine) attend(devices events) {
	buf := make([]byte, 64<<10)
	push := func() { m.ending.now(off) }
	inputs, _ := filepath.Glob("/dev/input/event*") // the pattern is right
	for _, name := range inputs {
		go awaitButton(name, push)
	}
	for {
		device, missed, err := devices.next(buf)
		if err != nil {
			m.log.Error("devices that are plugged in are not seen any more", "error", err)
			return
		}
		if missed {
			m.hardware.look("/sys")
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
