// Package spelling suggests the name that a mistyped one may stand for. It is pure.
package spelling

// Closest returns the first of the known names that are closest to name, or "" if each of them
// takes at least limit edits.
func Closest(name string, known []string, limit int) (best string) {
	for _, k := range known {
		if max(len(name)-len(k), len(k)-len(name)) >= limit { // this bounds the work for a long name
			continue
		}
		if d := edits(name, k); d < limit {
			best, limit = k, d
		}
	}
	return best
}

// edits returns the Levenshtein distance between a and b.
func edits(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost++
			}
			diagonal, row[j+1] = row[j+1], min(cost, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
