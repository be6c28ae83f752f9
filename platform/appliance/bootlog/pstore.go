package bootlog

import (
	"cmp"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
)

// dumpBytesMax holds the dumps of an oops and of the panic that follows it.
const dumpBytesMax = 48 << 10

const lostReason = "\nKernel panic - not syncing: the reason was not saved\n"

var priority = regexp.MustCompile(`(?m)^<[0-9]+>`)

// ReadPstore returns the log that a crashing kernel has left in the pstore file system, and the names
// of its files. Each file begins with a line such as "Panic#2 Part1", where the first number counts the
// dumps of a boot, and part 1 is the end of the log (fs/pstore/platform.c, pstore_dump).
func ReadPstore(pstore fs.FS) (log string, files []string) {
	type part struct {
		dump, number int
		text         string
	}
	var parts []part
	panicked := false
	files, _ = fs.Glob(pstore, "dmesg-*") // the pattern is valid
	for _, name := range files {
		content, _ := fs.ReadFile(pstore, name) // an unreadable file has no heading
		heading, text, _ := strings.Cut(string(content), "\n")
		_, numbers, _ := strings.Cut(heading, "#")
		p := part{text: text}
		panicked = panicked || strings.HasPrefix(heading, "Panic#")
		if _, err := fmt.Sscanf(numbers, "%d Part%d", &p.dump, &p.number); err == nil {
			parts = append(parts, p)
		}
	}
	slices.SortStableFunc(parts, func(a, b part) int {
		return cmp.Or(cmp.Compare(a.dump, b.dump), cmp.Compare(b.number, a.number))
	})
	for _, p := range parts {
		log += priority.ReplaceAllString(p.text, "")
	}
	if panicked && !panicLine.MatchString(log) { // a long trace has displaced it, or a reset came first
		log += lostReason
	}
	return log[max(len(log)-dumpBytesMax, 0):], files
}
