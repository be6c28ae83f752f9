// Package hostmon monitors the machine that a node runs on: disk space, memory, temperature, power
// supply and flash wear. It logs changes of resource pressure, exports metrics, and tells the node
// when to reduce its load, and which commit interval gives its flash devices their target life.
//
// It uses one timer and has no goroutine between samples. The thresholds belong to package
// pressure.
package hostmon

import (
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"cairn/engine/base/pressure"
	"cairn/platform/clock"
	"cairn/platform/host"
	"cairn/platform/observe"
	"cairn/platform/vfs"
)

const (
	// sampleInterval is the time between periodic samples. Each reads about a dozen small kernel
	// files.
	sampleInterval = time.Minute
	// firstSampleDelay postpones the first sample, which takes a few milliseconds, until after
	// startup.
	firstSampleDelay = time.Second
	// disksInterval is how often the list of disks and their wear is refreshed.
	disksInterval = time.Hour
)

// Pressure says in which ways the machine is strained: it is low on memory, it is too hot, or its
// flash storage is wearing out (Endurance).
type Pressure struct{ Memory, Temperature, Endurance bool }

// Deps are the dependencies of a Monitor.
type Deps struct {
	// Host is the root of the machine's /proc and /sys. If it is empty, the Monitor reports only
	// file systems, and takes no periodic samples.
	Host     host.Root
	FS       vfs.FS
	Clock    clock.Clock
	Observer *observe.Observer
	// Dirs returns the directories in which the node stores data, with the data directory first.
	Dirs func() []string
	// DataInMemory means that the owner expects the data to be lost at a reboot.
	DataInMemory bool
	// DataFlushTime returns the fsync latency of the data directory's disk. LogFlushTime returns
	// the fsync latency of the given device, and is used for all other directories.
	DataFlushTime func() time.Duration
	LogFlushTime  func(device uint64) time.Duration
	// JournalStats returns the counters of a log directory: any directory but the first of Dirs.
	JournalStats func(dir string) JournalStats
	// LifeTarget returns the current target life. SetWearInterval is called after each periodic sample,
	// with the commit interval that a log directory needs for it.
	LifeTarget      func() pressure.Target
	SetWearInterval func(dir string, interval time.Duration)
	// Throttle is called after each periodic sample, so that the node can reduce its load. It must
	// not call the Monitor's methods.
	Throttle func(Pressure)
}

// Monitor samples the machine. Its methods may be called from any goroutine.
type Monitor struct {
	deps Deps

	mu      sync.Mutex // protects the fields below, and is held during a sample
	timer   *time.Timer
	closed  bool
	disks   []host.Disk // the disks that hold the node's directories
	disksAt time.Duration
	writes  map[string]*pressure.Writes // by disk name
	loads   map[string]*diskLoad        // by disk name
	logDirs map[string][]string         // the log directories on each disk, by disk name
	levels  map[pressure.Need]*pressure.Hysteresis

	wearing   map[string]*wearing // by device name
	unmanaged []string            // the log directories that are on none of these devices
}

// New returns a Monitor. Until Start is called, the Monitor takes samples only on request.
func New(deps Deps) *Monitor {
	m := &Monitor{deps: deps, writes: map[string]*pressure.Writes{}, loads: map[string]*diskLoad{}, levels: map[pressure.Need]*pressure.Hysteresis{}}
	for _, resource := range pressure.Needs {
		m.levels[resource] = &pressure.Hysteresis{}
	}
	return m
}

// Start begins calling Poll periodically, unless Deps.Host is empty.
func (m *Monitor) Start() {
	if m.deps.Host == "" {
		return
	}
	for _, dir := range m.InMemory() {
		m.deps.Observer.Log.Error("data is stored in RAM, so a reboot erases it: use a disk, or start with --data-in-memory", "dir", dir)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.timer = time.AfterFunc(firstSampleDelay, m.Poll)
}

// Close stops the periodic samples.
func (m *Monitor) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	if m.timer != nil {
		m.timer.Stop()
	}
	return nil
}

// Poll takes a sample, logs changes of the pressure levels, and calls Deps.SetWearInterval and
// Deps.Throttle. After Start, it also schedules the next call.
func (m *Monitor) Poll() {
	disks := m.fileSystems()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return
	}
	sample := m.sample(disks)
	findings := sample.Classify()
	for _, resource := range pressure.Needs {
		if f := findings[resource]; m.levels[resource].Observe(f.Level) {
			m.logChange(resource, f)
		}
	}
	m.pace()
	low := func(resource pressure.Need) bool { return m.levels[resource].Level >= pressure.Low }
	m.deps.Throttle(Pressure{Memory: low(pressure.Memory), Temperature: low(pressure.Temperature), Endurance: low(pressure.Endurance)})
	if m.timer != nil {
		m.timer.Reset(sampleInterval)
	}
}

// Sample returns the machine's current state.
func (m *Monitor) Sample() pressure.Machine {
	disks := m.fileSystems()
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sample(disks)
}

// InMemory returns the node's directories whose contents a reboot erases, one for each mount. It
// returns none with Deps.DataInMemory.
func (m *Monitor) InMemory() (dirs []string) {
	if m.deps.Host == "" || m.deps.DataInMemory {
		return nil
	}
	seen := map[string]bool{}
	for _, dir := range m.deps.Dirs() {
		if at := m.deps.Host.Location(dir); at.InMemory && !seen[at.MountPoint] {
			seen[at.MountPoint] = true
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// DeviceProblems describes each device for which a disk image lacks a driver or firmware.
func (m *Monitor) DeviceProblems() []string {
	if m.deps.Host == "" {
		return nil
	}
	return m.deps.Host.DeviceProblems()
}

// Problems returns the other problems that the init process of a disk image has found.
func (m *Monitor) Problems() []host.Problem {
	if m.deps.Host == "" {
		return nil
	}
	return m.deps.Host.Problems()
}

// WriteMetrics takes a sample and writes it in the Prometheus text format. It holds the Monitor's
// lock while it writes, so w should be a buffer.
func (m *Monitor) WriteMetrics(w io.Writer) {
	disks := m.fileSystems()
	m.mu.Lock()
	defer m.mu.Unlock()
	write := func(value any, name string, labels ...string) {
		_, _ = fmt.Fprintf(w, "%s %v\n", observe.Series(name, labels...), value)
	}
	sample := m.sample(disks)
	for _, d := range sample.Disks {
		write(d.Total, "cairn_disk_size_bytes", "path", d.Path)
		write(d.Free, "cairn_disk_free_bytes", "path", d.Path)
	}
	for _, dir := range m.deps.Dirs()[1:] {
		write(m.deps.JournalStats(dir).Interval.Seconds(), "cairn_journal_commit_interval_seconds", "dir", dir)
	}
	if m.deps.Host == "" {
		return
	}
	findings := sample.Classify()
	for _, resource := range pressure.Needs {
		write(int(findings[resource].Level), "cairn_machine_strain", "by", string(resource))
	}
	write(sample.Total, "cairn_machine_memory_bytes")
	write(sample.Available, "cairn_machine_memory_available_bytes")
	for _, h := range sample.Heat {
		write(h.Celsius, "cairn_machine_temperature_celsius", "sensor", h.Sensor)
	}
	written := uint64(0)
	for _, d := range m.disks {
		writes := m.writes[d.Name]
		written += writes.Bytes()
		write(writes.Bytes(), "cairn_disk_written_bytes_total", "disk", d.Name)
		if perDay := writes.PerDay(); perDay > 0 {
			write(int64(perDay), "cairn_disk_written_bytes_per_day", "disk", d.Name)
		}
	}
	for _, f := range sample.Flash {
		if f.UsedPercent > 0 {
			write(float64(f.UsedPercent)/100, "cairn_disk_life_used_ratio", "disk", f.Name)
		}
		if f.Left > 0 {
			write(int64(f.Left.Seconds()), "cairn_disk_life_left_seconds", "disk", f.Name)
		}
	}
	for _, life := range sample.Lives {
		missed := 0
		if life.Missed {
			missed = 1
		}
		write(int64(life.Budget), "cairn_disk_write_budget_bytes_per_day", "disk", life.Name)
		write(missed, "cairn_disk_life_target_missed", "disk", life.Name)
	}
	if logged := m.loggedBytes(); logged > 0 && len(m.disks) > 0 {
		write(float64(written)/float64(logged), "cairn_disk_written_bytes_per_logged_byte")
	}
}

// sample implements Sample. The caller holds mu.
func (m *Monitor) sample(disks []pressure.Disk) pressure.Machine {
	root := m.deps.Host
	s := pressure.Machine{Disks: disks}
	if root == "" {
		return s
	}
	now := m.deps.Clock.Now().Mono
	if m.disks == nil || now-m.disksAt >= disksInterval {
		m.disks, m.disksAt = m.findDisks(), now
		m.findWearing()
	}
	s.Lives, s.Unmanaged = m.lives()
	memory := root.MemoryNow()
	s.Total, s.Available, s.Own, s.Limit = memory.Total, memory.Available, memory.Own, memory.Limit
	s.UnderVoltage = root.Power().UnderVoltage
	for _, h := range root.Heat() {
		s.Heat = append(s.Heat, pressure.Heat{Sensor: h.Sensor, Celsius: h.Celsius, Slower: h.Slower})
	}
	for _, d := range m.disks {
		counters, _ := root.Counters(d.Name)
		w := m.writes[d.Name]
		if w == nil {
			w = &pressure.Writes{}
			m.writes[d.Name] = w
		}
		w.Count(now, counters.WrittenBytes)
		if d.Kind.Flash() {
			s.Flash = append(s.Flash, pressure.Flash{
				Name: d.Name, Kind: string(d.Kind), UsedPercent: d.Wear.UsedPercent, Spare: d.Wear.Spare, Left: w.Left(d.Bytes, d.Wear.UsedPercent),
				Load: m.load(now, d.Name),
			})
		}
	}
	return s
}

// fileSystems returns the usage of each file system that holds data of this node. It may block on a
// stalled disk, so the caller must not hold mu.
func (m *Monitor) fileSystems() (disks []pressure.Disk) {
	seen := map[uint64]bool{}
	for i, dir := range m.deps.Dirs() {
		u, err := m.deps.FS.Usage(dir)
		if err != nil || seen[u.Device] {
			continue
		}
		seen[u.Device] = true
		flush := m.deps.DataFlushTime()
		if i > 0 {
			flush = m.deps.LogFlushTime(u.Device)
		}
		disks = append(disks, diskOf(dir, u, flush))
	}
	return disks
}

// diskOf leaves out the reserved blocks, as df does for its percentage.
func diskOf(dir string, u vfs.Usage, flush time.Duration) pressure.Disk {
	return pressure.Disk{Path: dir, Total: u.Total - min(u.Reserved, u.Total), Free: u.Free, Flush: flush}
}

// findDisks lists the disks that hold the node's directories, and updates m.logDirs.
func (m *Monitor) findDisks() []host.Disk {
	var names []string
	m.logDirs = map[string][]string{}
	for i, dir := range m.deps.Dirs() {
		for _, name := range m.deps.Host.Location(dir).Disks {
			names = append(names, name)
			if i > 0 {
				m.logDirs[name] = append(m.logDirs[name], dir)
			}
		}
	}
	return slices.DeleteFunc(m.deps.Host.Disks(), func(d host.Disk) bool { return !slices.Contains(names, d.Name) })
}

// logChange logs the new pressure level of a resource.
func (m *Monitor) logChange(resource pressure.Need, f pressure.Finding) {
	log := m.deps.Observer.Log
	switch f.Level {
	case pressure.Failing:
		log.Error(f.Text, "strained", string(resource))
	case pressure.Low:
		log.Warn(f.Text, "strained", string(resource))
	default:
		log.Info("resource pressure has ended", "of", string(resource))
	}
}

// loggedBytes returns the bytes that this node has received from producers and from partition
// leaders since it started.
func (m *Monitor) loggedBytes() uint64 {
	metrics := m.deps.Observer.Metrics
	return metrics.Counter("cairn_partition_append_bytes_total").Get() + metrics.Counter("cairn_replication_received_bytes_total").Get()
}
