package recordfile

import (
	"encoding/json"
	"math"
	"slices"
	"strings"

	"cairn/engine/format/recordfmt"
	"cairn/platform/lazy"
)

// An export has each field twice: in the column value, and in a column of its own. Users correct the
// latter, so an import that takes only the former must not ignore the difference.

// comparedColumnsMax bounds the work for a row, because each comparison searches the value.
const comparedColumnsMax = 100

type fieldColumn struct {
	recordfmt.Field
	index int
	// renamed is the field that the column has if the export has changed its title, or nil.
	renamed *recordfmt.Field
}

// stored returns the text of the column's field in a value.
func (c fieldColumn) stored(value []byte, cell string) string {
	text := c.Text(value)
	// The column "number" is empty if it belongs to a field of other records.
	if text == "" && c.renamed != nil && (c.renamed.Name != "" || cell != "") {
		return c.renamed.Text(value)
	}
	return text
}

// renamedField returns the field that a title can stand for, apart from the one that it spells. An
// export puts "value." before a name until that is unique, and may end with the value as "number".
func renamedField(header []string, i int) *recordfmt.Field {
	name := header[i]
	for name == "value." || (strings.HasPrefix(name, "value.") && slices.Contains(header, name[len("value."):])) {
		name = name[len("value."):]
	}
	switch {
	case name == "number" && i == len(header)-1:
		return &recordfmt.Field{}
	case slices.Contains(header, "value."+header[i]):
	case name == "": // an empty query would select the whole value, but a lone escape selects the empty key
		return &recordfmt.Field{Name: header[i], Query: `\`}
	case slices.Contains(recordColumns, name):
		return &recordfmt.Field{Name: name, Query: name}
	}
	return nil
}

func fieldColumns(header []string) (list []fieldColumn) {
	for i := len(recordColumns); i < len(header) && len(list) < comparedColumnsMax; i++ {
		if field, err := recordfmt.ParseField(header[i]); err == nil && field.Name != "" {
			list = append(list, fieldColumn{field, i, renamedField(header, i)})
		}
	}
	return list
}

// element matches the path of an array's element, whose cell is empty if the array is long.
var element = lazy.Regexp(`(^|\.)\d+(\.|$)`)

// checkUnedited fails if the cell in the column of a field is not that of the value.
func checkUnedited(r row, columns []fieldColumn, value []byte) error {
	for _, c := range columns {
		cell := r.cells[c.index]
		stored := c.stored(value, cell)
		var edited bool
		switch {
		case value == nil:
			edited = cell != ""
		case cell == stored:
		case cell == "":
			edited = !mayBeEmpty(c, stored) && json.Valid(value)
		default:
			edited = !isResaved(cell, stored) && (json.Valid(value) || !math.IsNaN(plainNumber(stored)))
		}
		if edited {
			return errorAt(r.line, "the file is an export, but column %s has %s where the column value has %s; to produce the rows with such changes as "+
				"JSON objects, use --input-format csv; to restore the records without them, use --input-format records", excerpt(c.Name), excerpt(cell), excerpt(stored))
		}
	}
	return nil
}

// mayBeEmpty reports whether an empty cell can stand for a field's text. An object or an array has
// its content in other columns, and programs such as pandas clear a placeholder.
func mayBeEmpty(c fieldColumn, stored string) bool {
	stored = strings.TrimSpace(stored)
	return stored == "" || stored[0] == '{' || stored[0] == '[' || isPlaceholder(stored) || element().MatchString(c.Name)
}
