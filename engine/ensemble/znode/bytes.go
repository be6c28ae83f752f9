package znode

import "unsafe"

// viewBytes returns a string's bytes without copying. The result must never be modified. An empty
// string gives an empty slice rather than nil, because nil means null data.
func viewBytes(s string) []byte {
	if len(s) == 0 {
		return []byte{}
	}
	return unsafe.Slice(unsafe.StringData(s), len(s))
}

// viewString returns b as a string without copying. The result must not be retained.
func viewString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
