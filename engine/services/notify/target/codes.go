package target

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"

	"cairn/engine/base/spelling"
)

// codes has the code of every finding on a line of its own, in order. `make generate` writes it.
//
//go:embed codes.txt
var codes string

// retiredCodes belong to no finding, but stored targets and site files may ignore them.
var retiredCodes = []string{
	"connector-finding-without-code", "records-arrived-expired", "share-groups-suspended", "topic-feature-unsupported",
}

// UnknownCodes describes the ignored codes that no finding of this release has, or returns "".
func (t *Target) UnknownCodes() string {
	const shownMax, editsLimit = 5, 4
	if !t.config.Has(ignoreSetting) {
		return ""
	}
	known := strings.Fields(codes)
	var unknown []string
	for code := range strings.SplitSeq(t.ignored(), ",") {
		_, found := slices.BinarySearch(known, code)
		if found || code == "" || slices.Contains(retiredCodes, code) || len(unknown) == shownMax {
			continue
		}
		text := fmt.Sprintf("no finding has the code %.64s", code)
		if best := spelling.Closest(code, known, editsLimit); best != "" {
			text += " (did you mean " + best + "?)"
		} else if i := slices.IndexFunc(known, func(k string) bool { return strings.Contains(k, code) }); i >= 0 {
			text += " (did you mean " + known[i] + "?)"
		}
		unknown = append(unknown, text)
	}
	return strings.Join(unknown, "; ")
}
