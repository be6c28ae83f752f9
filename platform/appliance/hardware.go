package appliance

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/kmodule"
	"cairn/platform/host"
)

// hardware loads the kernel modules that the machine's devices need. It is not safe for concurrent
// use.
type hardware struct {
	index   *kmodule.Index
	options kmodule.Options
	load    func(file, parameters string) error
	done    map[string]bool // modules already attempted
	log     *slog.Logger
}

// newHardware reads the module index of the running kernel.
func newHardware(log *slog.Logger) (*hardware, error) {
	var name unix.Utsname
	if err := unix.Uname(&name); err != nil {
		return nil, err
	}
	text, err := os.ReadFile(kmodule.IndexFile(unix.ByteSliceToString(name.Release[:])))
	if err != nil {
		return nil, fmt.Errorf("the image has no modules for this kernel: %w", err)
	}
	index, err := kmodule.Parse(string(text))
	if err != nil {
		return nil, err
	}
	cmdline, delivered := bootOptionsOf("/")
	h := &hardware{index: index, options: append(cmdline, delivered...), load: loadModule, done: map[string]bool{}, log: log}
	warnOf(log, "built-in-options", h.applyOptions("/", delivered))
	return h, nil
}

// clone returns a separate module loader for use by another goroutine. The two loaders need no
// coordination, because the kernel refuses to load a module twice.
func (h *hardware) clone() *hardware {
	return &hardware{index: h.index, options: h.options, load: h.load, done: map[string]bool{}, log: h.log}
}

// want loads the named modules, each after its dependencies. A module that finds no device (ENODEV)
// is not an error.
func (h *hardware) want(names ...string) {
	for _, name := range names {
		for _, m := range h.index.Order(name) {
			if h.done[m.Name] {
				continue
			}
			h.done[m.Name] = true
			err := h.loadWithOptions(m.Name)
			if err != nil && !errors.Is(err, unix.EEXIST) && !errors.Is(err, unix.ENODEV) {
				h.log.Warn("kernel module not loaded", "module", m.Name, "error", err)
			}
		}
	}
}

// loadWithOptions loads a module without its options if it rejects them: the machine may need the driver
// to receive better ones.
func (h *hardware) loadWithOptions(module string) error {
	file, parameters := kmodule.File(h.index.Release, module), h.options.For(module)
	err := h.load(file, parameters)
	if parameters == "" || errors.Is(err, unix.EEXIST) || errors.Is(err, unix.ENODEV) {
		return err
	}
	if err == nil {
		// The kernel only logs an unknown parameter (kernel/module/main.c, unknown_module_param_cb).
		if log, _ := kernelLog(); strings.Contains(string(log), module+": unknown parameter") {
			warnOf(h.log, module, []host.Problem{optionProblem(parameters, "has a name that "+module+" does not know")})
		}
		return nil
	}
	warnOf(h.log, module, []host.Problem{optionProblem(parameters, fmt.Sprintf("is rejected by %s: %v", module, err))})
	return h.load(file, "")
}

// device loads the modules that match a device's modalias, or switches a modem to Ethernet mode.
func (h *hardware) device(modalias string) {
	if commands := modeSwitchFor(modalias, h.options); commands != nil {
		go h.switchModems(modalias, commands)
		return
	}
	h.want(slices.DeleteFunc(h.index.Match(modalias), h.options.Blocks)...)
}

// scan loads the modules for all devices that the kernel has found so far.
func (h *hardware) scan(sys string) {
	all, _ := filepath.Glob(filepath.Join(sys, "bus/*/devices/*/modalias")) // the pattern is valid
	// The CPUs share one modalias, which selects their temperature and frequency drivers
	// (drivers/base/cpu.c).
	for _, name := range append(all, filepath.Join(sys, "devices/system/cpu/modalias")) {
		if text, err := os.ReadFile(name); err == nil { // the device may have been removed
			h.device(strings.TrimSpace(string(text)))
		}
	}
}

// loadModule loads a compressed module. The kernel decompresses it and verifies its signature.
func loadModule(file, parameters string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // read-only
	return unix.FinitModule(int(f.Fd()), parameters, unix.MODULE_INIT_COMPRESSED_FILE)
}

// events is a netlink socket that receives the kernel's hotplug events (lib/kobject_uevent.c).
type events int

// listenForDevices opens the hotplug socket. Call it before hardware.scan, so that no device is
// missed.
func listenForDevices() (events, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_KOBJECT_UEVENT)
	if err != nil {
		return 0, err
	}
	// Enlarge the buffer: a machine has hundreds of devices, whose events arrive in a burst.
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 1<<20)
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: 1}); err != nil {
		_ = unix.Close(fd)
		return 0, err
	}
	return events(fd), nil
}

// next waits for the kernel to add a device, and returns the device's properties. If missed is
// true, the socket buffer overflowed and events were lost, so the caller must rescan all devices.
func (e events) next(buf []byte) (device map[string]string, missed bool, err error) {
	for {
		n, from, err := unix.Recvfrom(int(e), buf, 0)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case errors.Is(err, unix.ENOBUFS):
			return nil, true, nil
		case err != nil:
			return nil, false, err
		}
		if sender, ok := from.(*unix.SockaddrNetlink); !ok || sender.Pid != 0 {
			continue // not sent by the kernel
		}
		if device := added(buf[:n]); device != nil {
			return device, false, nil
		}
	}
}

// added returns the properties in an "add" event, or nil for other events.
func added(message []byte) map[string]string {
	head, rest, _ := strings.Cut(string(message), "\x00")
	if !strings.HasPrefix(head, "add@") {
		return nil
	}
	device := map[string]string{}
	for field := range strings.SplitSeq(rest, "\x00") {
		if name, value, ok := strings.Cut(field, "="); ok {
			device[name] = value
		}
	}
	return device
}
