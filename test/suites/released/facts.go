package main

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// Facts are what clients are told about a site's data: what it is about, and how it stands.
type Facts map[string]string

// Lost says what is missing or different in later facts. New ones may come.
func (f Facts) Lost(later Facts) (lost []string) {
	for about, was := range f {
		if is, ok := later[about]; !ok {
			lost = append(lost, fmt.Sprintf("%s is missing; it was %s", about, short(was)))
		} else if is != was {
			lost = append(lost, fmt.Sprintf("%s was %s and is %s", about, short(was), short(is)))
		}
	}
	slices.Sort(lost)
	return lost
}

// write writes them into a file, for a look.
func (f Facts) write(name string) error {
	var text strings.Builder
	for _, about := range slices.Sorted(maps.Keys(f)) {
		fmt.Fprintf(&text, "%s: %q\n", about, f[about])
	}
	return os.WriteFile(name, []byte(text.String()), 0o644)
}

const shownMax = 300

func short(text string) string {
	if len(text) > shownMax {
		return text[:shownMax] + "…"
	}
	return text
}
