package feature

import (
	"net/url"
	"slices"
	"strings"
)

// buildPrefix starts the element of a record that names the build which wrote it.
const buildPrefix = "build="

// Record is the znode /cairn/features/NODE. It lists the features that a node will still support
// after a restart or an automatic rollback:
//
//	security-policy,share-groups,...,orders-2,build=1.2.3
//
// Each node writes its own record when it starts, so also after a downgrade. Unknown elements are
// ignored.
type Record struct {
	// Exists is false for a node that has never started, or that last ran a release without
	// records.
	Exists   bool
	Features Set
	// Build is the version that wrote the record, if the record names it.
	Build string
}

// ParseRecord parses the data of an existing znode. Any data is valid.
func ParseRecord(data []byte) Record {
	elements := strings.Split(string(data), ",")
	missing := func(name string) bool { return !slices.Contains(elements, name) }
	r := Record{Exists: true}
	r.Features = matching(func(e entry) bool { return !slices.ContainsFunc(e.record, missing) })
	for _, element := range elements {
		if escaped, ok := strings.CutPrefix(element, buildPrefix); ok {
			r.Build, _ = url.QueryUnescape(escaped) // an invalid name counts as none
		}
	}
	return r
}

// Encode returns the data of the znode.
func (r Record) Encode() []byte {
	var elements []string
	for i, e := range table {
		if r.Features.Has(Feature(i)) {
			elements = append(elements, e.record...)
		}
	}
	if r.Build != "" && len(elements) > 0 {
		elements = append(elements, buildPrefix+url.QueryEscape(r.Build))
	}
	return []byte(strings.Join(elements, ","))
}
