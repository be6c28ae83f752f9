package schemafmt

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
)

// precisionMax replaces a higher precision or scale, which the library would refuse. No value that
// can be converted has as many digits.
const precisionMax = 5 * decimalDigitsMax

// prepareDecimal makes an invalid decimal its underlying type, as Avro's specification requires and
// as Java does. The library ignores the other invalid logical types, but refuses this one.
func prepareDecimal(object map[string]any) {
	if object["logicalType"] != "decimal" {
		return
	}
	if precision, scale, valid := decimalParameters(object); valid {
		object["precision"], object["scale"] = min(precision, precisionMax), min(scale, precisionMax)
	} else {
		delete(object, "logicalType")
	}
}

func decimalParameters(object map[string]any) (precision, scale int64, valid bool) {
	integer := func(name string) int64 {
		number, _ := object[name].(json.Number)
		if n, err := strconv.ParseInt(string(number), 10, 32); err == nil {
			return n
		}
		return -1
	}
	precision = integer("precision")
	if _, given := object["scale"]; given {
		scale = integer("scale")
	}
	fits := object["type"] == "bytes"
	if object["type"] == "fixed" {
		size, _ := strconv.ParseFloat(fmt.Sprint(object["size"]), 64) // the library also takes it in quotes
		fits = float64(precision) <= math.Log10(2)*(8*size-1)
	}
	return precision, scale, fits && precision > 0 && 0 <= scale && scale <= precision
}

// liftDecimal moves a decimal's attributes from a field to its type, or to the first branch that is
// not null. The library would do that too, but would refuse an invalid result.
func liftDecimal(field map[string]any) {
	logical, _ := field["logicalType"].(string)
	branches, isUnion := field["type"].([]any)
	if !isUnion {
		branches = []any{field["type"]}
	}
	i := slices.IndexFunc(branches, func(branch any) bool { return typeObject(branch)["type"] != "null" })
	if logical == "" || i < 0 {
		return
	}
	lifted := maps.Clone(typeObject(branches[i]))
	if own, _ := lifted["logicalType"].(string); cmp.Or(own, logical) != "decimal" {
		return
	}
	lifted["logicalType"] = "decimal"
	for _, name := range []string{"logicalType", "precision", "scale"} {
		value, given := field[name]
		if _, own := lifted[name]; given && !own {
			lifted[name] = value
		}
		delete(field, name)
	}
	if _, _, valid := decimalParameters(lifted); valid && isUnion {
		branches[i] = lifted
	} else if valid {
		field["type"] = lifted
	}
}

// typeObject returns a type in the form of a JSON object.
func typeObject(t any) map[string]any {
	if object, ok := t.(map[string]any); ok {
		return object
	}
	return map[string]any{"type": t}
}
