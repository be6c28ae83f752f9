package appliance

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"cairn/platform/appliance/kmodule"
	"cairn/platform/host"
	"cairn/platform/vfs"
)

// bootOptionsOf returns the kernel's command line, and the owner's options that a UEFI machine has
// received beside it.
func bootOptionsOf(root string) (cmdline, delivered kmodule.Options) {
	read := func(name string) kmodule.Options {
		text, _ := os.ReadFile(filepath.Join(root, name)) // a missing file has no options
		return kmodule.ParseOptions(string(text))
	}
	return read("/proc/cmdline"), read(kmodule.DeliveredOptionsFile)
}

// setParameter applies an option to a driver that is built into the kernel or already loaded.
func setParameter(root, option string) error {
	module, parameter, value := kmodule.SplitOption(option)
	if module == "" || strings.Contains(module+parameter, "/") {
		return errors.New("it is not the parameter of a module")
	}
	f, err := os.OpenFile(filepath.Join(root, "/sys/module", module, "parameters", parameter), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(value)
	return errors.Join(err, f.Close())
}

// applyOptions sets the delivered options of built-in drivers, and returns those that have no effect.
func (h *hardware) applyOptions(root string, delivered kmodule.Options) (ignored []host.Problem) {
	for _, option := range delivered {
		module, _, _ := kmodule.SplitOption(option)
		if module == "modprobe" || module == modemOptions || h.index.Order(module) != nil {
			continue
		}
		if err := setParameter(root, option); err != nil {
			ignored = append(ignored, optionProblem(option, fmt.Sprintf(
				"has no effect (%v): check its spelling, or pass it to `cairn-image build --cmdline`", err)))
		}
	}
	return ignored
}

func optionProblem(option, what string) host.Problem {
	return host.Problem{Kind: host.KernelOption, Text: "the kernel option " + option + " " + what}
}

// saveKernelOptions copies the confirmed options to the boot partition. It also runs before a reboot,
// because an update of a Raspberry Pi brings a new cmdline.txt.
func (m *machine) saveKernelOptions() {
	w := m.settingsStore
	if w == nil || m.boot == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	text, err := os.ReadFile(w.kept)
	if err != nil {
		return // after a factory reset, the disk may still need its options
	}
	s, err := w.read(text)
	if err != nil {
		return // openSettings reports it
	}
	state := "applies after `cairn machine restart`"
	for name, text := range outdatedOptionFiles(bootDir, s.Kernel.Options) {
		if err := m.boot.change(func() error { return overwrite(name, text) }); err != nil {
			m.log.Error("cannot save the kernel options", "error", err)
			state = "could not be saved: " + err.Error()
		}
	}
	var pending []host.Problem
	for _, option := range s.Kernel.Options {
		if !slices.Contains(m.hardware.options, option) {
			pending = append(pending, optionProblem(option, state))
		}
	}
	warnOf(m.log, "pending-options", pending)
}

// outdatedOptionFiles returns the new content of each file on the boot partition that lacks the options.
// No file becomes shorter, so that it can be changed in place: FAT cannot replace a file atomically.
func outdatedOptionFiles(boot string, options []string) map[string]string {
	files := map[string]string{}
	replace := func(name, old, text string) {
		if text = strings.TrimSpace(text); text != strings.TrimSpace(old) {
			files[name] = text + strings.Repeat(" ", max(len(old)-len(text)-1, 0)) + "\n"
		}
	}
	slots, _ := filepath.Glob(filepath.Join(boot, "cairn-[ab]", "cmdline.txt")) // the pattern is valid
	for _, name := range slots {
		if old, err := os.ReadFile(name); err == nil {
			replace(name, string(old), kmodule.WithOptions(string(old), options))
		}
	}
	if len(slots) == 0 {
		name := filepath.Join(boot, kmodule.OptionsFile)
		old, _ := os.ReadFile(name) // it exists only if there ever were options
		replace(name, string(old), strings.Join(options, " "))
	}
	return files
}

func overwrite(name, text string) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Sync(), f.Close(), vfs.OS().SyncDir(filepath.Dir(name)))
}
