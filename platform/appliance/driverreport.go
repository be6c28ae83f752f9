package appliance

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cairn/platform/appliance/drivers"
	"cairn/platform/appliance/kmodule"
	"cairn/platform/host"
)

const (
	// driverWait is how long drivers have to claim their devices after boot. It is shorter than
	// diskTimeout, so that the report of a missing disk names the disk's controller.
	driverWait = 10 * time.Second
	// driverInterval is the time between later checks, which find newly connected devices.
	driverInterval = time.Minute
)

// driverReport tracks the devices that lack a driver or firmware.
type driverReport struct {
	index    *kmodule.Index
	log      *slog.Logger
	logged   map[string]bool
	firmware []string // outlasts the messages in the kernel's ring buffer
}

// reportDrivers logs each device that lacks a driver or firmware, and keeps the list that
// `cairn doctor` shows up to date. It does not return.
func (m *machine) reportDrivers() {
	r := driverReport{index: m.hardware.index, log: m.log, logged: map[string]bool{}}
	file := filepath.Join("/", host.DeviceProblemsFile)
	for time.Sleep(driverWait); ; time.Sleep(driverInterval) {
		messages, _ := kernelLog() // on error, only firmware goes unreported
		problems := r.update(drivers.Unbound(os.DirFS("/sys")), drivers.MissingFirmware(string(messages)))
		err := os.WriteFile(file+".new", []byte(strings.Join(problems, "\n")), 0o644)
		if err == nil {
			err = os.Rename(file+".new", file)
		}
		if err != nil {
			m.log.Error("cannot save the list of devices without a driver", "error", err)
		}
	}
}

// update returns the current problems, and logs those that are new.
func (r *driverReport) update(unbound []drivers.Device, missing []drivers.Firmware) (problems []string) {
	for _, d := range unbound {
		text := fmt.Sprintf("the image has no driver for the %v", d)
		if d.Kind == drivers.Wireless { // most mini PCs have one, so it is not worth a warning
			r.once(r.log.Info, text+": only wired networks are supported")
			continue
		}
		if modules := r.index.Match(d.Modalias); len(modules) > 0 {
			text = fmt.Sprintf("the driver %s did not start the %v; the machine's log may say why", strings.Join(modules, " or "), d)
		}
		problems = append(problems, text)
	}
	for _, f := range missing {
		text := fmt.Sprintf("the image lacks the firmware %s, which the driver %s requested for the device %s", f.File, f.Driver, f.Device)
		if !slices.Contains(r.firmware, text) {
			r.firmware = append(r.firmware, text)
		}
	}
	problems = append(problems, r.firmware...)
	for _, text := range problems {
		r.once(r.log.Warn, text)
	}
	return problems
}

func (r *driverReport) once(log func(string, ...any), text string) {
	if !r.logged[text] {
		r.logged[text] = true
		log(text)
	}
}
