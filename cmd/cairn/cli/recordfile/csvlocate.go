package recordfile

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// This file guesses where the table of a refused file is. A guess only ever becomes advice, so it may
// be bolder than the detection in csvlayout.go.

const (
	// locateRows is how many rows are searched for the start of the data.
	locateRows = 1000
	// headerDistanceMax is how many rows above the data are searched for the header row.
	headerDistanceMax = 6
	// unnamedFactor is how many times more values a block needs to be chosen without a header row.
	unnamedFactor = 4
)

// block is a run of rows that have values, and the same number of cells.
type block struct {
	delimiter   rune
	above, rows []row
	values      int // cells that are numbers, dates or times
}

func isValue(cell string) bool {
	_, isNumber := parseNumber(cell, '.')
	if !isNumber {
		_, isNumber = parseNumber(cell, ',')
	}
	return isNumber || dataLike().MatchString(cell) || timeLike().MatchString(cell)
}

func countValues(r row) (n int) {
	for _, cell := range r.cells {
		if isValue(cell) {
			n++
		}
	}
	return n
}

// findBlock returns the block with the most values among those that have a header row. Unless the
// delimiter is given, it tries each. The result has no rows if there is no such block.
//
// Lines about the instrument can form a small block with a header row. So a much larger block of
// another width is preferred, even though it has none.
func findBlock(head []byte, given rune) (best block) {
	var unnamed block
	candidates := delimiters
	if given != 0 {
		candidates = []rune{given}
	}
	for _, delimiter := range candidates {
		rows := dialect{delimiter: delimiter, firstLine: 1}.sample(head, locateRows)
		for start := 0; start < len(rows); {
			b, end := block{delimiter: delimiter, above: rows[:start]}, start
			for ; end < len(rows) && len(rows[end].cells) == len(rows[start].cells) && len(rows[end].cells) > 1; end++ {
				values := countValues(rows[end])
				if values == 0 {
					break
				}
				b.values += values
			}
			if b.rows = rows[start:end]; b.values > best.values && b.header() >= 0 {
				best = b
			} else if b.values > unnamed.values && len(b.rows) > 2 && start > 0 && b.header() < 0 && sameShape(b.rows[0], b.rows[1]) {
				unnamed = b
			}
			start = max(end, start+1)
		}
	}
	if unnamed.values > unnamedFactor*best.values && !unnamed.dataAbove() &&
		(best.rows == nil || (best.delimiter == unnamed.delimiter && len(best.rows[0].cells) != len(unnamed.rows[0].cells))) {
		return unnamed
	}
	return best
}

// header returns the index of the header row in b.above, or -1. That is the nearest row that names all
// columns with something other than units.
func (b block) header() int {
	found, width := -1, 0
	for _, r := range b.rows {
		width = max(width, r.width())
	}
	for i := len(b.above) - 1; i >= max(len(b.above)-headerDistanceMax, 0); i-- {
		r := b.above[i]
		switch covers := r.width() >= width && r.filled() >= max(width-1, 2); {
		case 2*countValues(r) >= r.filled():
			return found
		case !covers || isRuler(r):
		case !looksLikeUnits(r):
			return i
		default:
			found = i
		}
	}
	return found
}

func looksLikeUnits(r row) bool {
	units := 0
	for _, cell := range r.cells {
		if cell != "" && (isDashes(cell) || (utf8.RuneCountInString(cell) <= 5 && !strings.Contains(cell, " ") && unit().MatchString(cell))) {
			units++
		}
	}
	return allBracketed(r) || 2*units > r.filled()
}

// lead returns the index of the first cell that the data fills.
func (b block) lead() int {
	return slices.IndexFunc(b.rows[0].cells, func(cell string) bool { return cell != "" })
}

// sameShape reports whether two rows have values in the same cells, and other text in the others.
func sameShape(a, b row) bool {
	return slices.EqualFunc(a.cells, b.cells, func(x, y string) bool { return isValue(x) == isValue(y) })
}

// dataAbove reports whether rows like those of the block are also above it. What seems to be the
// header row is then a damaged row in the middle of the table.
func (b block) dataAbove() bool {
	first, alike := b.rows[0], 0
	for _, r := range b.above {
		if sameShape(r, first) {
			alike++
		}
	}
	// A line such as "Interval,60" resembles the data only if that begins with text too.
	return alike > preambleRowsMax || (alike > 0 && isValue(first.cells[b.lead()]))
}

// footer returns the last lines that do not resemble the block's rows, or nil if none does.
func (b block) footer(last []textLine) []textLine {
	for i, line := range slices.Backward(last) {
		rows := dialect{delimiter: b.delimiter, firstLine: 1}.sample(line.text, 1)
		if len(line.text) == lineStartBytes || (len(rows) > 0 && rows[0].width() > 0 && b.resembles(rows[0])) {
			return last[i+1:]
		}
	}
	return nil
}

// resembles reports whether a row could be data, even if it is cut off, mistyped or too long.
func (b block) resembles(r row) bool {
	first, lead := b.rows[0], b.lead()
	fits := len(r.cells) == len(first.cells) && (r.filled() > 1 || countValues(r) > 0) && !isTotals(r)
	if lead < len(r.cells) && instant().MatchString(first.cells[lead]) && statistic().MatchString(r.cells[lead]) {
		return false
	}
	if lead >= len(r.cells) || !isValue(first.cells[lead]) {
		return fits || (len(r.cells) > len(first.cells) && sameShape(row{cells: r.cells[:len(first.cells)]}, first) && !isTotals(r))
	}
	cell := r.cells[lead]
	if cell == "" && slices.ContainsFunc(r.cells, statistic().MatchString) {
		return false
	}
	return isValue(cell) || (fits && (cell == "" || isDigits(cell[:1]) || isPlaceholder(cell) || errorMark().MatchString(cell)))
}

// distinctNames returns names for the columns of a header row that repeats a name, or else nil. A
// repeated name gets a number, unless the row above holds the first part of each name, as in the
// files of Davis weather stations.
func (b block) distinctNames(header int) []string {
	r := b.above[header]
	names := slices.Clone(r.cells[:r.width()])
	if firstRepeated(names) == "" {
		return nil
	}
	if header > 0 {
		if upper := b.above[header-1]; len(upper.cells) == len(r.cells) && upper.line == r.line-1 && 2*upper.filled() >= len(names) && countValues(upper) == 0 {
			for i := range names {
				names[i] = strings.TrimSpace(upper.cells[i] + " " + names[i])
			}
		}
	}
	seen := map[string]int{}
	for i, name := range names {
		if seen[name]++; seen[name] > 1 && name != "" {
			names[i] = fmt.Sprintf("%s %d", name, seen[name])
		}
	}
	return names
}

func firstRepeated(names []string) string {
	seen := map[string]bool{}
	for _, name := range names {
		if seen[name] && name != "" {
			return name
		}
		seen[name] = true
	}
	return ""
}
