package history

import (
	"maps"
	"slices"
)

// Node is the final state of a znode on one server.
type Node struct {
	Value   string
	Version int32
	Czxid   int64
	Mzxid   int64
}

// Final checks one server's tree, given as a map from path to znode. Call it after all clients have
// stopped and the server has caught up. Every acknowledged write must be present, unless a later
// write has replaced it.
func Final(h *History, tree map[string]Node) []Violation {
	x := newIndex(h)
	var violations []Violation
	for _, path := range slices.Sorted(maps.Keys(x.data)) {
		last, ok := latestWrite(x.data[path])
		if !ok || last.by.Ephemeral {
			continue
		}
		n, there := tree[path]
		switch {
		case last.there && !there && !x.mayHaveBeenDeleted(path):
			violations = append(violations, violation("final", []any{last.by}, "%s is missing; its last acknowledged write has zxid %d:", path, last.zxid))
		case !last.there && there && n.Czxid <= last.zxid:
			violations = append(violations, violation("final", []any{last.by}, "%s, created at zxid %d, still exists after its delete at zxid %d:", path, n.Czxid, last.zxid))
		case last.there && there && n.Mzxid < last.zxid:
			violations = append(violations, violation("final", []any{last.by}, "%s was last modified at zxid %d, but its last acknowledged write has zxid %d:", path, n.Mzxid, last.zxid))
		case last.there && there && n.Mzxid == last.zxid && last.by.Kind != Multi && n.Value != last.value:
			violations = append(violations, violation("final", []any{last.by}, "%s has the value %q, but the write at zxid %d wrote a different value:", path, n.Value, last.zxid))
		case there && n.Mzxid > last.zxid && !x.mayHaveWritten(path, n.Value):
			violations = append(violations, violation("final", []any{last.by}, "%s has the value %q from zxid %d, which no client wrote; its last acknowledged write is:", path, n.Value, n.Mzxid))
		}
	}
	return violations
}

// latestWrite returns the newest state that results from an acknowledged write.
func latestWrite(list []change) (change, bool) {
	for _, c := range slices.Backward(list) {
		if c.by.Kind.writes() {
			return c, true
		}
	}
	return change{}, false
}

func (x *index) mayHaveBeenDeleted(path string) bool {
	for _, w := range x.unknown[path] {
		for _, p := range w.parts() {
			if p.Path == path && p.Kind == Delete && !p.Check {
				return true
			}
		}
	}
	return false
}

func (x *index) mayHaveWritten(path, value string) bool {
	for _, w := range x.unknown[path] {
		for _, p := range w.parts() {
			if p.Path == path && p.Kind != Delete && !p.Check && p.Value == value {
				return true
			}
		}
	}
	return false
}
