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
//	security-policy,share-groups,mqtt,schemas,build=1.2.3
//
// Unknown elements are ignored. Older releases constrain the format:
//
//   - cd9cfdc and 1fd5b15 write no record.
//   - 3a362fa writes "security-policy", but only if the record is missing or empty. It takes any
//     other data as support for the security policy.
//   - 4e93a59a replaces its own record with the first four elements above. It recognizes a node
//     with 3a362fa only by the exact data "security-policy".
type Record struct {
	// Exists is false for a node that has never started, or that only older releases have seen.
	Exists   bool
	Features Set
	// Build is the version that wrote the record. It is empty if an older release wrote the record,
	// or if another node has corrected it.
	Build string
}

// ParseRecord parses the data of an existing znode. Any data is valid.
func ParseRecord(data []byte) Record {
	elements := strings.Split(string(data), ",")
	r := Record{Exists: true, Features: matching(func(e entry) bool { return slices.Contains(elements, e.record) })}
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
		if r.Features.Has(Feature(i)) && !slices.Contains(elements, e.record) {
			elements = append(elements, e.record)
		}
	}
	if r.Build != "" && len(elements) > 0 {
		elements = append(elements, buildPrefix+url.QueryEscape(r.Build))
	}
	return []byte(strings.Join(elements, ","))
}

// OfBuild returns the features of a release that may leave a later release's record in place, given
// its version, which contains its commit. ok is false for any other version.
func OfBuild(build string) (s Set, ok bool) {
	if strings.Contains(build, "3a362fa") {
		return ParseRecord([]byte("security-policy")).Features, true
	}
	return 0, strings.Contains(build, "1fd5b15") || strings.Contains(build, "cd9cfdc")
}
