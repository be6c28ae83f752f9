package seglog

// Bug is a deliberately injected bug, used to check that the tests detect it.
type Bug uint8

// The bugs that can be injected. Each breaks one crash rule of the commit journal.
const (
	// NoRevoke leaves a log's journal entries valid when its files change.
	NoRevoke Bug = iota
	// RetireBeforeSync frees a journal file without syncing its segments.
	RetireBeforeSync
	// UnsaltedFrames leaves the frames of a retired journal file valid.
	UnsaltedFrames
	// JournalAfterGap journals the end of a log although earlier records are not durable.
	JournalAfterGap
)

// bugs is the set of injected bugs.
type bugs [JournalAfterGap + 1]bool

// WithBug returns the configuration with a bug injected. It takes a testing.TB so that only tests
// can call it.
func (c DirConfig) WithBug(t interface{ Helper() }, b Bug) DirConfig {
	t.Helper()
	c.bugs[b] = true
	return c
}

// zeroSalt is the source of salts for UnsaltedFrames.
type zeroSalt struct{}

func (zeroSalt) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}
