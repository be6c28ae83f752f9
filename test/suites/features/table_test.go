//go:build features

package features

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"cairn/test/bench/measure"
)

// table holds the cells of a header and of the rows below it.
type table [][]string

// print writes the table as Markdown with aligned columns, unless it has only its header.
func (t table) print(caption string) {
	if len(t) == 1 {
		return
	}
	widths := make([]int, len(t[0]))
	for _, cells := range t {
		for i, cell := range cells {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	rule := "|" + strings.Repeat("-", widths[0]+2) + "|"
	for _, width := range widths[1:] {
		rule += strings.Repeat("-", width+1) + ":|"
	}
	fmt.Printf("\n%s\n\n", caption)
	for line, cells := range t {
		fmt.Printf("| %-*s |", widths[0], cells[0])
		for i := 1; i < len(cells); i++ {
			fmt.Printf(" %*s |", widths[i], cells[i])
		}
		fmt.Println()
		if line == 0 {
			fmt.Println(rule)
		}
	}
	fmt.Println()
}

func median(f measure.Figures) string { return fmt.Sprintf("%.0f", f.Median()) }

func ratio(f, peer measure.Figures) string { return fmt.Sprintf("%.2f", f.Ratios(peer).Median()) }

// growth counts a cost of zero for the small input as one.
func growth(large, small measure.Figures) string {
	factor := large.Median() / max(small.Median(), 1)
	if factor > growthMax {
		return fmt.Sprintf("! %.1f", factor)
	}
	return fmt.Sprintf("%.1f", factor)
}
