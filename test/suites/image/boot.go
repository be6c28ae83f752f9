package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"cairn/test/budget"
	"cairn/test/image/disk"
	"cairn/test/image/machine"
)

// start is a kind of machine that the image must run on.
type start struct {
	board  string
	memory int // MB
	// direct leaves out firmware and boot loader: qemu starts the kernel itself, with this command line.
	direct string
	most   time.Duration // from the kernel's start until clients have used it
	// ratio limits the same time on a slow host, as a multiple of the time of the kernel's own boot.
	ratio int
}

// What the kernel needs besides to show its tasks.
const showTasks = " panic=10 loglevel=6 gpt rootfstype=ramfs sysrq_always_enabled"

func (s *suite) amd64(ctx context.Context, dir string) error {
	return s.start(ctx, dir, start{board: "amd64", memory: budget.ImageMemoryMiB, most: budget.BootAMD64, ratio: budget.BootRatioAMD64})
}

func (s *suite) arm64(ctx context.Context, dir string) error {
	return s.start(ctx, dir, start{board: "arm64", memory: budget.ImageMemoryMiB, most: budget.BootARM64, ratio: budget.BootRatioARM})
}

func (s *suite) small(ctx context.Context, dir string) error {
	return s.start(ctx, dir, start{board: "amd64", memory: budget.ImageDirectMemoryMiB, direct: "console=ttyS0,115200" + showTasks, most: budget.BootAMD64, ratio: budget.BootRatioAMD64})
}

func (s *suite) armv7(ctx context.Context, dir string) error {
	return s.start(ctx, dir, start{board: "armv7", memory: budget.ImageMemoryMiB, direct: "console=ttyAMA0,115200" + showTasks, most: budget.BootARMv7, ratio: budget.BootRatioARM})
}

// errEmulator marks a boot that qemu has spoiled. With a thread for each CPU, one x86 CPU can still
// execute a breakpoint that the other has removed while patching the kernel's code. The kernel then
// panics and reboots, so the time of that boot says nothing about the image.
var errEmulator = errors.New("the emulated kernel hit a stale breakpoint")

// start runs startOnce, and repeats it once after errEmulator.
func (s *suite) start(ctx context.Context, dir string, one start) error {
	err := s.startOnce(ctx, dir, one)
	if errors.Is(err, errEmulator) {
		fmt.Printf("--- FLAKY: %s: %v\n", filepath.Base(dir), err)
		return s.startOnce(ctx, dir+"-again", one)
	}
	return err
}

// startOnce switches a machine on, uses it, switches it off at its button, and finds everything there
// when it is on again.
func (s *suite) startOnce(ctx context.Context, dir string, one start) error {
	ctx, cancel := context.WithTimeout(ctx, 8*time.Minute)
	defer cancel()
	board := one.board
	if one.direct == "" {
		if err := s.packed(board); err != nil {
			return err
		}
	}
	if board == "armv7" {
		board = "arm64" // it has no image of its own, and only the data partition counts
	}
	image, err := s.flashed(board, dir, open)
	if err != nil {
		return err
	}
	d := disk.New(image, diskSize)
	cfg := machine.Config{Board: one.board, Memory: one.memory, Disk: d, Dir: dir, LAN: s.lan, CommandLine: one.direct}
	if one.direct != "" {
		cfg.Kernel, cfg.Initrd = filepath.Join(s.built, "kernel-"+one.board), filepath.Join(s.built, "initrd-"+one.board)
	}
	m, err := machine.New(cfg)
	if err != nil {
		return err
	}
	defer cut([]*machine.Machine{m})
	for _, turn := range []struct{ name, leave string }{{"first", "-keep"}, {"second", "-find"}} {
		if err := m.On(); err != nil {
			return err
		}
		if err := serves(ctx, m); err != nil {
			return err
		}
		if err := s.use(ctx, m, turn.leave, "kept"); err != nil {
			return err
		}
		if slices.ContainsFunc(m.Serial.Lines(), func(line string) bool { return strings.Contains(line, "Oops: int3") }) {
			return errEmulator
		}
		if one.board == "amd64" {
			s.alone = max(s.alone, m.Up())
		}
		if err := budget.CheckTime(fmt.Sprintf("%s start until clients have used it", turn.name), m.Alone(), s.bootMax(one, m)); err != nil {
			return err
		}
		if one.direct != "" && turn.leave == "-find" {
			if err := alone(ctx, m); err != nil {
				return err
			}
		}
		if err := m.Monitor.Do("system_powerdown", nil); err != nil {
			return err
		}
		if err := m.Ended(ctx); err != nil {
			return err
		}
		if _, err := m.Serial.Await(ctx, "reboot: Power down"); err != nil {
			return err
		}
		if left := d.Unflushed(); left > 0 {
			return fmt.Errorf("it was switched off in order, and a cut could still take %d bytes", left)
		}
	}
	return nil
}

// kernelBooted matches a late message of the kernel's boot, shortly before it starts cairn
// (load_system_certificate_list in certs/system_keyring.c).
var kernelBooted = regexp.MustCompile(`\[ *([\d.]+)\] Loading compiled-in X\.509 certificates`)

// bootMax returns the budget for the machine's latest start. The speed of emulation differs
// twofold between hosts, so only the long form requires the absolute limit on every host.
func (s *suite) bootMax(one start, m *machine.Machine) time.Duration {
	var kernel time.Duration
	for _, line := range m.Serial.Lines() {
		if found := kernelBooted.FindStringSubmatch(line); found != nil && !s.long {
			kernel, _ = time.ParseDuration(found[1] + "s") // 0 leaves the absolute limit
		}
	}
	return max(one.most, time.Duration(one.ratio)*kernel)
}

// task is what the kernel says of each task (sched_show_task in kernel/sched/core.c).
var task = regexp.MustCompile(`task:(.{15}) .* pid:(\d+) +tgid:\d+ +ppid:(\d+) `)

// alone asks the kernel for all tasks. Its own are children of its thread 2, and all others must be
// threads of the first process.
func alone(ctx context.Context, m *machine.Machine) error {
	for _, command := range []struct{ key, done string }{{"7", "Loglevel set to 7"}, {"t", "Showing busy workqueues"}} {
		if err := m.SysRq(command.key); err != nil {
			return err
		}
		if _, err := m.Serial.Await(ctx, command.done); err != nil {
			return err
		}
	}
	threads := 0
	for _, line := range m.Serial.Lines() {
		found := task.FindStringSubmatch(line)
		switch {
		case found == nil || found[2] == "2" || found[3] == "2":
		case found[3] == "0":
			threads++
		default:
			return fmt.Errorf("cairn is not the only program: %s", line)
		}
	}
	if threads == 0 {
		return errors.New("the kernel does not show the first process")
	}
	fmt.Printf("ok     the first process is the only one; it has %d threads\n", threads)
	return serves(ctx, m) // the kernel looks at no button while it shows tasks
}
