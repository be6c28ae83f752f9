package replica

// Bug is a mistake on purpose. A simulation that does not notice it is worth nothing.
type Bug uint8

// The bugs.
const (
	// VouchByPosition has followers vouch for what they have fetched, flushed or not.
	VouchByPosition Bug = iota
	// LeadOldEpochs lets a box lead in an epoch that its log holds already.
	LeadOldEpochs
	// NoteMarkersLate takes note of the end of a transaction behind what is written next.
	NoteMarkersLate
	// RecallCommits takes the offsets that a transaction commits for those that its producer committed
	// before.
	RecallCommits
	// RefuseMarkers refuses an end that comes once more (KAFKA-19999).
	RefuseMarkers
	// IgnorePurges has followers copy on, whatever tombstones and markers they have missed.
	IgnorePurges
)

// bugs are those that were asked for.
type bugs [IgnorePurges + 1]bool

// WithBug returns the configuration with a bug. It wants a test to be given, so that nothing else
// can ask for it.
func (c ShardsConfig) WithBug(t interface{ Helper() }, b Bug) ShardsConfig {
	t.Helper()
	c.bugs[b] = true
	return c
}
