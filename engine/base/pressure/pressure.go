// Package pressure classifies resource pressure on a machine: disk space, disk latency, memory,
// temperature, flash wear and supply voltage. A resource under pressure is at level Low or Failing.
// Each finding has a text that says how cairn reacts and what an operator can do.
//
// The package is pure: the caller supplies the measurements and the time.
package pressure

import (
	"fmt"
	"time"
)

// Machine holds the measurements of a machine. Unknown values are zero.
type Machine struct {
	Disks []Disk
	// Total is the machine's memory, and Available the part that programs can still allocate, in
	// bytes.
	Total, Available uint64
	// Own is this process's anonymous memory (not backed by files), and Limit is the process's
	// cgroup memory limit. Both are in bytes.
	Own, Limit uint64
	Heat       []Heat
	Flash      []Flash
	// With a target life, Lives holds the devices to which it applies, and Unmanaged the log
	// directories on other devices.
	Lives     []Life
	Unmanaged []string
	// UnderVoltage reports that the board's supply voltage is currently too low.
	UnderVoltage bool
}

// Disk describes a device that holds data of the node. Path is a path on that device.
type Disk struct {
	Path        string
	Total, Free uint64        // bytes, without reserved blocks
	Flush       time.Duration // recent mean fsync latency
}

// Heat holds a sensor's temperature. The field Slower is the temperature at which thermal
// throttling starts. Both are in degrees Celsius.
type Heat struct {
	Sensor          string
	Celsius, Slower float64
}

// Flash describes the wear of a flash device that holds data of the node.
type Flash struct {
	Name, Kind string // for example, mmcblk0 and eMMC
	// UsedPercent is the share of the device's rated life that is used up. Spare is the state of
	// its spare blocks: normal, warning or urgent. Few devices report these values.
	UsedPercent int
	Spare       string
	// Left is the estimated remaining life at the recent write rate.
	Left time.Duration
	// Load is the recent write rate, and what causes it.
	Load Load
}

// Need is a resource that can come under pressure.
type Need string

// The resources. Their values are the labels of the metric cairn_machine_strain.
const (
	Space       Need = "disk"
	Speed       Need = "disk_speed"
	Memory      Need = "memory"
	Temperature Need = "temperature"
	Endurance   Need = "flash"
	Voltage     Need = "voltage"
)

// Needs lists all resources, in the order in which findings are reported.
var Needs = []Need{Space, Memory, Temperature, Endurance, Voltage, Speed}

// Level is the severity of the pressure on a resource.
type Level int

// The levels. Their numbers are the values of the metric cairn_machine_strain.
const (
	Enough  Level = iota
	Low           // cairn reduces its use of the resource
	Failing       // an operator must act to prevent an outage or data loss
)

// Finding is the state of one resource. Text is empty if the resource is not under pressure.
type Finding struct {
	Level Level
	Text  string
}

// Thresholds for the pressure levels Low and Failing. Once a disk is FullPercentLow percent full,
// the largest topics may soon refuse records.
const (
	FullPercentLow, FullPercentFailing = 80, 95
	availablePercentLow                = 10
	availablePercentFailing            = 4
	heatMargin                         = 5 // degrees below the throttling threshold
	wearPercentLow, wearPercentFailing = 80, 100
	flashLeftLow                       = 365 * 24 * time.Hour
	// flushLow is the mean fsync latency from which a disk is reported as slow. etcd recommends
	// disks whose 99th percentile is below this value.
	flushLow = 10 * time.Millisecond
)

// Classify classifies the pressure on each of the machine's resources. A resource that is missing
// from the map is under no pressure. A finding's text may describe how cairn reduces its use of the
// resource; cairn does so at level Failing as well as at level Low.
func (m *Machine) Classify() map[Need]Finding {
	found := map[Need]Finding{Memory: m.memory()}
	worst := func(n Need, f Finding) {
		if f.Level > found[n].Level {
			found[n] = f
		}
	}
	for _, d := range m.Disks {
		worst(Space, d.space())
		worst(Speed, d.speed())
	}
	for _, h := range m.Heat {
		worst(Temperature, h.finding())
	}
	for _, f := range m.Flash {
		worst(Endurance, f.finding())
	}
	if m.UnderVoltage {
		worst(Voltage, Finding{Failing, "undervoltage: the board may corrupt data or shut down; use a stronger power supply and a short cable"})
	}
	return found
}

func (d Disk) space() Finding {
	if d.Total == 0 {
		return Finding{}
	}
	switch used := 100 - int(d.Free*100/d.Total); {
	case used >= FullPercentFailing:
		return Finding{Failing, fmt.Sprintf("the disk of %s is %d %% full (%d MiB free), and writes fail once it is full: delete topics or other files", d.Path, used, d.Free>>20)}
	case used >= FullPercentLow:
		return Finding{Low, fmt.Sprintf("the disk of %s is %d %% full (%d MiB free): the largest topics refuse records once records alone fill 80 %% of it, "+
			"or once its free space falls to a margin of up to 1 GiB", d.Path, used, d.Free>>20)}
	}
	return Finding{}
}

func (d Disk) speed() Finding {
	if d.Flush < flushLow {
		return Finding{}
	}
	return Finding{Low, fmt.Sprintf("slow disk: an fsync on %s takes %d ms, which delays every acknowledged record and znode write; "+
		"check for other programs that write to this disk, or use a faster one", d.Path, d.Flush.Milliseconds())}
}

// memory classifies memory pressure. It looks at the machine's memory or at the cgroup's limit,
// whichever has the smaller percentage free.
func (m *Machine) memory() Finding {
	percent := func(left, of uint64) int { return int(left * 100 / max(of, 1)) }
	left, of, whose := m.Available, m.Total, "on this machine"
	if spare := m.Limit - min(m.Own, m.Limit); m.Limit > 0 && m.Limit < m.Total && percent(spare, m.Limit) < percent(left, of) {
		left, of, whose = spare, m.Limit, "that this process may use"
	}
	if of == 0 || m.Available == 0 {
		return Finding{}
	}
	text := fmt.Sprintf("low memory: %d of the %d MiB %s are free; cairn collects garbage more often and releases unused memory",
		left>>20, of>>20, whose)
	switch p := percent(left, of); {
	case p < availablePercentFailing:
		return Finding{Failing, text + "; stop other programs, or the kernel's OOM killer will stop one"}
	case p < availablePercentLow:
		return Finding{Low, text}
	}
	return Finding{}
}

func (h Heat) finding() Finding {
	if h.Slower == 0 || h.Celsius < h.Slower-heatMargin {
		return Finding{}
	}
	f := Finding{Low, fmt.Sprintf("%s is at %.0f °C, and thermal throttling starts at %.0f °C; cairn compacts logs at a quarter of the normal rate: improve the cooling",
		h.Sensor, h.Celsius, h.Slower)}
	if h.Celsius >= h.Slower {
		f.Level = Failing
	}
	return f
}

func (f Flash) finding() Finding {
	const does = "; to reduce wear, cairn writes log checkpoints every 10 minutes instead of every minute"
	used := fmt.Sprintf("%d %% of the rated life of %s (%s) is used", f.UsedPercent, f.Name, f.Kind)
	if f.UsedPercent < wearPercentLow {
		used = fmt.Sprintf("%s (%s) has used most of its spare blocks", f.Name, f.Kind)
	}
	switch {
	case f.UsedPercent >= wearPercentFailing || f.Spare == "urgent":
		return Finding{Failing, used + ", and the device may fail at any time: replace it" + does}
	case f.UsedPercent >= wearPercentLow || f.Spare == "warning":
		return Finding{Low, used + ": keep a replacement ready" + does}
	case f.Left > 0 && f.Left < flashLeftLow:
		return Finding{Low, fmt.Sprintf("%s (%s) will wear out within a year at the current write rate (days left: %d): make producers send larger batches, or use a disk with higher endurance%s",
			f.Name, f.Kind, int(f.Left.Hours()/24), does)}
	}
	return Finding{}
}
