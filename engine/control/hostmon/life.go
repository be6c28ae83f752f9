package hostmon

import (
	"maps"
	"slices"
	"time"

	"cairn/engine/base/pressure"
	"cairn/platform/host"
)

// cardLifeYears is the target life of a new cluster that runs the cairn image on SD cards or eMMC.
const cardLifeYears = 5

// DefaultLifeYears returns the target life for a new cluster that runs the cairn image, and keeps its
// data in dir. 0 means none.
func DefaultLifeYears(root host.Root, dir string) int {
	for _, name := range root.Location(dir).Disks {
		if d, _ := root.Disk(name); d.Kind == host.SD || d.Kind == host.EMMC {
			return cardLifeYears
		}
	}
	return 0
}

// wearing is a device with log directories that may be flash memory.
type wearing struct {
	dirs       []string
	controller pressure.LifeController
	life       pressure.Life
}

// findWearing updates m.wearing and m.unmanaged. The caller holds mu.
func (m *Monitor) findWearing() {
	found := map[string]*wearing{}
	m.unmanaged = nil
	for _, dir := range m.deps.Dirs()[1:] {
		names := wearingDevices(m.deps.Host, dir)
		if len(names) == 0 {
			m.unmanaged = append(m.unmanaged, dir)
		}
		for _, name := range names {
			if found[name] == nil {
				found[name] = &wearing{}
				if known := m.wearing[name]; known != nil {
					found[name].controller, found[name].life = known.controller, known.life
				}
			}
			found[name].dirs = append(found[name].dirs, dir)
		}
	}
	m.wearing = found
}

// wearingDevices returns the devices under a directory to which a target life applies. That includes
// devices of unknown kind, because a USB adapter hides the kind of a card.
func wearingDevices(root host.Root, dir string) []string {
	location := root.Location(dir)
	if len(location.Disks) == 0 && location.Device != "" {
		location.Disks = []string{location.Device}
	}
	return slices.DeleteFunc(location.Disks, func(name string) bool {
		d, _ := root.Disk(name)
		_, counted := root.Counters(name)
		return !counted || d.Kind == host.Rotating || d.Kind == host.Virtual
	})
}

// pace chooses the commit interval of each log directory. The caller holds mu.
func (m *Monitor) pace() {
	now, target, intervals := m.deps.Clock.Now().Mono, m.deps.LifeTarget(), map[string]time.Duration{}
	for name, w := range m.wearing {
		if target.Years == 0 {
			*w = wearing{dirs: w.dirs}
		} else if counters, ok := m.deps.Host.Counters(name); ok {
			totals, missed := m.journalTotals(w.dirs), w.life.Missed
			totals.Written = counters.WrittenBytes
			w.life = w.controller.Step(now, target, m.deps.Host.DeviceBytes(name), totals)
			if w.life.Name = name; w.life.Missed && !missed {
				m.deps.Observer.Log.Warn(w.life.Advice())
			}
		}
		for _, dir := range w.dirs {
			intervals[dir] = max(intervals[dir], w.life.Interval)
		}
	}
	for _, dir := range m.deps.Dirs()[1:] {
		m.deps.SetWearInterval(dir, intervals[dir])
	}
}

// lives returns the state of the devices at the latest Poll, and the log directories to which the
// target does not apply. Both are empty without a target. The caller holds mu.
func (m *Monitor) lives() (lives []pressure.Life, unmanaged []string) {
	years := m.deps.LifeTarget().Years
	if years == 0 {
		return nil, nil
	}
	for _, name := range slices.Sorted(maps.Keys(m.wearing)) {
		if life := m.wearing[name].life; life.Target.Years == years {
			lives = append(lives, life)
		}
	}
	return lives, m.unmanaged
}
