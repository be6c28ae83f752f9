package doctor

import "strings"

// StandsFor reports whether a finding with the code c ends a list that was cut short, and from which
// findings with the other code may be missing. Their absence then does not show that they have ended.
// A service names such a code PREFIX-findings-unlisted.
func (c Code) StandsFor(other Code) bool {
	if prefix, cut := strings.CutSuffix(string(c), "findings-unlisted"); cut {
		return strings.HasPrefix(string(other), prefix)
	}
	return c == codeCorruptionUnlisted && (other == codeDataLost || other == codeDataCorrupt)
}
