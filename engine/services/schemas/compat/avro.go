package compat

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"cairn/engine/format/schemafmt"
)

// avroCheck applies the schema resolution of Avro's specification. Where that leaves a choice, it
// agrees with org.apache.avro.SchemaCompatibility.
//
// That class ignores logical types (AVRO-2078), whereas the specification requires two decimals to
// have the same scale and precision. Only the scale is compared here, because only it changes a value.
// For the same reason, two dates or times must have the same unit.
type avroCheck struct {
	*budget
	// records has the result of each pair of reader and writer. A pair in progress is compatible.
	records map[[2]*schemafmt.AvroType]string
}

func checkAvro(b *budget, reader, writer *schemafmt.AvroType) string {
	return avroCheck{b, map[[2]*schemafmt.AvroType]string{}}.check(reader, writer)
}

func (c avroCheck) check(r, w *schemafmt.AvroType) (reason string) {
	defer c.leave()
	switch {
	case !c.enter(1 + len(r.Aliases)):
		return tooComplex
	case w.Kind == "union":
		for _, branch := range w.Branches {
			reason = cmp.Or(reason, c.check(r, branch))
		}
		return reason
	case r.Kind == "union":
		return c.checkBranches(r, w)
	case !avroMatches(r, w):
		return fmt.Sprintf("the reader's %s cannot read the writer's %s", describeAvro(r), describeAvro(w))
	case r.Kind == "array" || r.Kind == "map":
		return within(r.Kind, "", c.check(r.Items, w.Items))
	case r.Kind == "fixed" && r.Size != w.Size:
		return fmt.Sprintf("%s has %d bytes for the reader, and %d for the writer", describeAvro(r), r.Size, w.Size)
	case scalesDiffer(r, w):
		return fmt.Sprintf("the decimal has scale %d for the reader, and %d for the writer", r.Scale, w.Scale)
	case timesDiffer(r, w):
		return fmt.Sprintf("the reader's %s and the writer's %s have different units or meanings", r.Logical, w.Logical)
	case r.Kind == "enum" && r.EnumDefault == "":
		return c.checkSymbols(r, w)
	case r.Kind == "record":
		pair := [2]*schemafmt.AvroType{r, w}
		if _, seen := c.records[pair]; !seen {
			c.records[pair] = ""
			c.records[pair] = c.checkFields(r, w)
		}
		return c.records[pair]
	}
	return ""
}

func (c avroCheck) checkBranches(r, w *schemafmt.AvroType) (reason string) {
	// A reader prefers the branch of the writer's own type to a promotion, such as bytes to string.
	if w.Logical == "decimal" && c.spend(len(r.Branches)) {
		for _, branch := range r.Branches {
			if branch.Name == w.Name && scalesDiffer(branch, w) {
				return c.check(branch, w)
			}
		}
	}
	if isTime(w) && c.spend(len(r.Branches)) {
		if branch := branchForPrimitive(r, w); branch != nil {
			return c.check(branch, w)
		}
	}
	for _, branch := range r.Branches {
		if c.spend(1+len(branch.Aliases)) && avroMatches(branch, w) {
			if reason = c.check(branch, w); reason == "" {
				return ""
			}
		}
	}
	return cmp.Or(reason, "the reader's union lacks the writer's "+describeAvro(w))
}

func (c avroCheck) checkSymbols(r, w *schemafmt.AvroType) string {
	c.spend(len(r.Symbols))
	known := setOf(r.Symbols)
	if i := slices.IndexFunc(w.Symbols, func(s string) bool { return !known[s] }); i >= 0 {
		return fmt.Sprintf("the reader's %s lacks the symbol %.100q, and has no default", describeAvro(r), w.Symbols[i])
	}
	return ""
}

func (c avroCheck) checkFields(r, w *schemafmt.AvroType) (reason string) {
	c.spend(pairSteps + len(w.Fields))
	written := make(map[string]*schemafmt.AvroType, len(w.Fields))
	for _, f := range w.Fields {
		written[f.Name] = f.Type
	}
	for _, f := range r.Fields {
		c.spend(1 + len(f.Aliases))
		name, problem := f.Name, ""
		for _, alias := range f.Aliases {
			if written[alias] == nil || alias == name {
				continue
			}
			if written[name] != nil {
				problem = "its name and aliases match several fields of the writer"
			}
			name = alias
		}
		if from := written[name]; from != nil {
			problem = cmp.Or(problem, c.check(f.Type, from))
		} else if !f.HasDefault {
			problem = "the writer lacks it, and the reader has no default"
		}
		if reason == "" {
			reason = within("field", f.Name, problem)
		}
	}
	return reason
}

// avroMatches compares the kinds and names of two types that are not unions.
func avroMatches(r, w *schemafmt.AvroType) bool {
	switch r.Kind {
	case w.Kind:
		return unqualified(r.Name) == unqualified(w.Name) || slices.Contains(r.Aliases, w.Name)
	case "long":
		return w.Kind == "int"
	case "float", "double":
		return w.Kind == "int" || w.Kind == "long" || w.Kind == "float"
	case "bytes", "string":
		return w.Kind == "bytes" || w.Kind == "string"
	}
	return false
}

// scalesDiffer reports whether the reader would misplace the point of the writer's decimal.
func scalesDiffer(r, w *schemafmt.AvroType) bool {
	return r.Logical == "decimal" && w.Logical == "decimal" && r.Scale != w.Scale
}

// timesDiffer reports whether the reader would count the writer's date or time in another unit, or
// from another origin.
func timesDiffer(r, w *schemafmt.AvroType) bool {
	return isTime(r) && isTime(w) && r.Logical != w.Logical
}

func isTime(t *schemafmt.AvroType) bool {
	switch t.Logical {
	case "date", "time-millis", "time-micros", "timestamp-millis", "timestamp-micros", "timestamp-nanos",
		"local-timestamp-millis", "local-timestamp-micros", "local-timestamp-nanos":
		return true
	}
	return false
}

// branchForPrimitive returns the branch of the union r that reads the primitive w: the branch of the
// same kind, or else the first promotion. It returns nil if there is neither.
func branchForPrimitive(r, w *schemafmt.AvroType) (promotion *schemafmt.AvroType) {
	for _, branch := range r.Branches {
		if branch.Kind == w.Kind {
			return branch
		}
		if promotion == nil && avroMatches(branch, w) {
			promotion = branch
		}
	}
	return promotion
}

func unqualified(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

func describeAvro(t *schemafmt.AvroType) string { return strings.TrimSpace(t.Kind + " " + t.Name) }
