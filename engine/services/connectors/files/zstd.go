package files

import (
	"bufio"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// zstdWindowBytes bounds a decoder's memory. Only zstd's options --long and --ultra need more
// (RFC 8878, section 3.1.1.1.2).
const zstdWindowBytes = 8 << 20

func isZstd(path string) bool { return strings.HasSuffix(path, ".zst") }

// newZstdReader returns a decoder that has no goroutine, and so need not be closed.
func newZstdReader(file io.ReaderAt) io.Reader {
	r, _ := zstd.NewReader(bufio.NewReader(io.NewSectionReader(file, 0, math.MaxInt64)), // the options are valid
		zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(zstdWindowBytes))
	return r
}

// oneZstdLog leaves out all logs but the first that have unread zstd files. If these took turns, each
// would hold a decoder.
func oneZstdLog(origins []path, byOrigin map[path][]*file) (kept []path) {
	found := false
	for _, origin := range origins {
		unread := slices.ContainsFunc(byOrigin[origin], func(f *file) bool { return !f.drained && isZstd(string(f.Path)) })
		if !unread || !found {
			kept, found = append(kept, origin), found || unread
			continue
		}
		for _, f := range byOrigin[origin] {
			f.content.rest()
		}
	}
	return kept
}

// skipOldZstd marks the selected zstd files in the first scan after an upgrade. The older release
// skipped them, but may have read their entries before they were compressed.
func (r *follower) skipOldZstd(l *listing) {
	for _, files := range l.byOrigin {
		for _, c := range files {
			if c.taken && c.path != c.origin { // later files were rotated during the upgrade
				break
			}
			c.sighting.skipped = c.matched && isZstd(c.path)
		}
	}
	r.upgraded = false
}
