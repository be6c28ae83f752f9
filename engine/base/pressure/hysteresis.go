package pressure

// recoverySamples is how many consecutive samples must show less pressure on a resource before its
// reported level drops. Without this delay, a temperature that fluctuates around a threshold would
// cause a log line every minute.
const recoverySamples = 5

// Hysteresis applies hysteresis to the pressure level of one resource. The zero value means no
// pressure.
type Hysteresis struct {
	Level      Level
	lowSamples int // consecutive samples below Level
}

// Observe takes a new sample and reports whether Level has changed. The level rises immediately,
// but drops only after recoverySamples consecutive lower samples.
func (n *Hysteresis) Observe(found Level) (changed bool) {
	if found < n.Level {
		if n.lowSamples++; n.lowSamples < recoverySamples {
			return false
		}
	}
	n.lowSamples = 0
	changed = found != n.Level
	n.Level = found
	return changed
}
