package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"cairn/test/image/disk"
)

// Config says what a machine is made of.
type Config struct {
	Board  string // amd64, usb-pc, arm64 or armv7
	Memory int    // MB
	// Processors is how many it has; 2 without a number.
	Processors int
	Watchdog   bool // that resets the machine; on amd64 alone
	// Disk is attached in the board's usual way. It may be nil if there are Drives.
	Disk   *disk.Disk
	Drives []*Drive
	Dir    string // made for its files: the serial log, the firmware's variables
	LAN    *LAN

	Card     string   // qemu's device for the network card, if not the board's
	Firmware Firmware // if not the board's
	BIOS     bool     // legacy BIOS instead of UEFI
	More     []string // further options of qemu

	// Kernel, Initrd and CommandLine start it without firmware; armv7 knows nothing else.
	Kernel, Initrd, CommandLine string
}

// Machine is one machine, on or off.
type Machine struct {
	Address string // in the LAN
	Serial  *Serial
	Monitor *Monitor
	// HardwareClock is what the machine's clock shows when On is called; zero: the right time.
	HardwareClock time.Time

	cfg     Config
	place   Place
	process *exec.Cmd
	ended   chan struct{}
	before  atomic.Int64 // what waited said when the kernel started
}

// New puts a machine together and leaves it off.
func New(cfg Config) (*Machine, error) {
	if err := os.MkdirAll(cfg.Dir, 0o755); err != nil {
		return nil, err
	}
	place, err := cfg.LAN.Plug()
	if err != nil {
		return nil, err
	}
	m := &Machine{Address: place.Address, cfg: cfg, place: place, ended: make(chan struct{})}
	close(m.ended)
	if cfg.Disk != nil {
		if err := m.serve("disk", cfg.Disk); err != nil {
			return nil, err
		}
	}
	for _, d := range cfg.Drives {
		if err := m.serve(d.node(), d.Disk); err != nil {
			return nil, err
		}
	}
	return m, nil
}

func (m *Machine) file(name string) string { return filepath.Join(m.cfg.Dir, name) }

// On presses the power button of a machine that is off.
func (m *Machine) On() error {
	<-m.ended
	args, err := m.arguments()
	if err != nil {
		return err
	}
	log, err := os.OpenFile(m.file("serial.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	errs, err := os.OpenFile(m.file("qemu.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	process := exec.Command(args[0], args[1:]...)
	process.Stderr = errs
	out, err := process.StdoutPipe()
	if err != nil {
		return err
	}
	in, err := process.StdinPipe()
	if err != nil {
		return err
	}
	_ = os.Remove(m.file("monitor"))
	if err := process.Start(); err != nil {
		return err
	}
	_ = errs.Close()
	m.process, m.ended = process, make(chan struct{})
	m.Serial = newSerial(in, func() { m.before.Store(int64(m.waited())) })
	serial, ended := m.Serial, m.ended
	go func() {
		serial.listen(io.TeeReader(out, log))
		_ = process.Wait() // a machine that is cut ends with a signal
		_ = log.Close()
		close(ended)
	}()
	m.Monitor, err = dialMonitor(m.file("monitor"), ended)
	if err != nil {
		return errors.Join(fmt.Errorf("qemu does not start, see %s: %w", m.file("qemu.log"), err), m.process.Process.Kill())
	}
	return nil
}

// arguments are qemu's command line.
func (m *Machine) arguments() ([]string, error) {
	b, ok := boards[m.cfg.Board]
	if !ok {
		return nil, fmt.Errorf("no board is called %q", m.cfg.Board)
	}
	args := append([]string{}, b.qemu...)
	args = append(args, "-m", strconv.Itoa(m.cfg.Memory), "-smp", strconv.Itoa(cmp.Or(m.cfg.Processors, 2)), "-nodefaults", "-display", "none", "-chardev", "stdio,id=serial,signal=off", "-serial", "chardev:serial",
		"-qmp", "unix:"+m.file("monitor")+",server=on,wait=off",
	)
	args = append(args, m.driveArguments(b)...)
	args = append(args, "-netdev", "tap,id=lan,script=no,downscript=no,ifname="+m.place.Tap, "-device", cmp.Or(m.cfg.Card, b.card)+",netdev=lan,mac="+m.place.MAC)
	args = append(args, m.cfg.More...)
	if !m.HardwareClock.IsZero() {
		args = append(args, "-rtc", "base="+m.HardwareClock.UTC().Format("2006-01-02T15:04:05"))
	}
	if m.cfg.Watchdog {
		args = append(args, "-device", "i6300esb", "-action", "watchdog=reset")
	}
	if m.cfg.Kernel != "" {
		return append(args, "-kernel", m.cfg.Kernel, "-initrd", m.cfg.Initrd, "-append", m.cfg.CommandLine), nil
	}
	if m.cfg.BIOS {
		return args, nil
	}
	if own := m.cfg.Firmware; own.Code != "" {
		b.firmware, b.variables = own.Code, own.Variables
	}
	if b.variables == "" {
		return append(args, "-bios", b.firmware), nil
	}
	variables := m.file("variables")
	if _, err := os.Stat(variables); errors.Is(err, os.ErrNotExist) {
		text, err := os.ReadFile(b.variables)
		if err == nil {
			err = os.WriteFile(variables, text, 0o644)
		}
		if err != nil {
			return nil, fmt.Errorf("the firmware's variables: %w", err)
		}
	}
	return append(args, "-drive", "if=pflash,format=raw,readonly=on,file="+b.firmware, "-drive", "if=pflash,format=raw,file="+variables), nil
}

// Cut takes the power away from the machine and its disks, as disk.Disk.Cut does.
func (m *Machine) Cut(random *rand.Rand) (err error) {
	if m.cfg.Disk != nil {
		err = m.cfg.Disk.Cut(random)
	}
	for _, d := range m.cfg.Drives {
		err = errors.Join(err, d.Disk.Cut(random))
	}
	m.Kill()
	return err
}

// Kill ends the machine and leaves the disk its power.
func (m *Machine) Kill() {
	if m.process != nil {
		_ = m.process.Process.Kill() // it may have ended
	}
	<-m.ended
}

// Disk is the one that it has.
func (m *Machine) Disk() *disk.Disk { return m.cfg.Disk }

// UnplugDisk disconnects the disk of the board usb-pc.
func (m *Machine) UnplugDisk() error {
	return m.Monitor.Do("device_del", map[string]any{"id": usbDisk})
}

// PlugDisk connects it again at the same port, where the firmware looks first.
func (m *Machine) PlugDisk() error {
	return m.Monitor.Do("device_add", map[string]any{"driver": "usb-storage", "id": usbDisk, "drive": "disk", "port": "1", "bootindex": 0})
}

// Ended waits until a machine that was told to is off.
func (m *Machine) Ended(ctx context.Context) error {
	select {
	case <-m.ended:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the machine is not off: %w", ctx.Err())
	}
}

// SysRq gives the kernel one of the commands of its magic key, over the serial port
// (Documentation/admin-guide/sysrq.rst).
func (m *Machine) SysRq(key string) error {
	if err := m.Monitor.Do("chardev-send-break", map[string]any{"id": "serial"}); err != nil {
		return err
	}
	return m.Serial.Type(key)
}

// Up is the time since the kernel's start.
func (m *Machine) Up() time.Duration { return time.Since(m.Serial.Began()) }

// Alone is Up less the time for which other programs had the processor that qemu wanted. It is how long
// the machine would be up on a computer that does nothing else.
func (m *Machine) Alone() time.Duration {
	return m.Up() - (m.waited() - time.Duration(m.before.Load()))
}

// waited is how long the thread of qemu that waited most was ready to run and did not (Documentation/
// scheduler/sched-stats.rst). Threads wait at the same time: their sum would make a machine faster than
// it is.
func (m *Machine) waited() (most time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", m.process.Process.Pid)) // the pattern is right
	for _, name := range threads {
		var ran, waited, slices int64
		text, _ := os.ReadFile(name) // a thread may end meanwhile
		if _, err := fmt.Sscan(string(text), &ran, &waited, &slices); err == nil {
			most = max(most, time.Duration(waited))
		}
	}
	return most
}
