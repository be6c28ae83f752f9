package replica

// Bug is a deliberately injected bug, used to check that the simulation detects it.
type Bug uint8

// The bugs that can be injected.
const (
	// VouchByPosition makes followers report their log end offset as durable, even if it is not
	// flushed.
	VouchByPosition Bug = iota
	// LeadOldEpochs lets a node lead in an epoch that its log already contains.
	LeadOldEpochs
	// NoteMarkersLate applies a transaction marker to the producer state only after the next write.
	NoteMarkersLate
	// RecallCommits mistakes a transactional offset commit for a retry of the producer's previous
	// commit.
	RecallCommits
	// RefuseMarkers rejects a retried transaction marker (KAFKA-19999).
	RefuseMarkers
	// IgnorePurges makes followers keep replicating even if they missed tombstones or markers.
	IgnorePurges
)

// bugs is the set of injected bugs.
type bugs [IgnorePurges + 1]bool

// WithBug returns the configuration with a bug injected. It takes a testing.TB so that only tests
// can call it.
func (c ShardsConfig) WithBug(t interface{ Helper() }, b Bug) ShardsConfig {
	t.Helper()
	c.bugs[b] = true
	return c
}
