package main

import (
	"fmt"
	"os"
	"time"
)

const (
	sampleInterval = 10 * time.Second
	busyPercent    = 75
)

// cpuTicks are the counters of /proc/stat. Time at a low priority counts as spare.
type cpuTicks struct{ used, spare int64 }

// readTicks returns zeros if the counters are unavailable. The machine then never seems busy.
func readTicks() cpuTicks {
	text, _ := os.ReadFile("/proc/stat")
	var user, nice, system, idle, iowait, irq, softirq int64
	if _, err := fmt.Sscanf(string(text), "cpu %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &iowait, &irq, &softirq); err != nil {
		return cpuTicks{}
	}
	return cpuTicks{used: user + system + irq + softirq, spare: nice + idle + iowait}
}

func (t cpuTicks) busySince(before cpuTicks) bool {
	used, spare := t.used-before.used, t.spare-before.spare
	return 100*used > busyPercent*(used+spare)
}
