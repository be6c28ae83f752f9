package replica

// Bug is a deliberately injected bug, used to check that the simulation detects it.
type Bug uint8

// The bugs that can be injected.
const (
	// ReportUnflushed makes followers report their log end offset as durable, even if it is not
	// flushed.
	ReportUnflushed Bug = iota
	// LeadOldEpochs lets a node become leader in a leader epoch of which its log already has
	// records.
	LeadOldEpochs
	// NoteMarkersLate delays applying a transaction marker to the producer state until the next
	// write.
	NoteMarkersLate
	// RecallCommits makes the leader mistake a transactional offset commit for a retry of the
	// producer's previous commit.
	RecallCommits
	// RefuseMarkers rejects a retried transaction marker (KAFKA-19999).
	RefuseMarkers
	// IgnorePurges makes followers keep replicating even if compaction on the leader removed
	// tombstones or markers that they never received.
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
