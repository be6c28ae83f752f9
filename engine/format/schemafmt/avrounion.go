package schemafmt

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// A union's JSON is the bare value of its branch wherever the encoder reads that value back as the
// same branch. Any other value has the name of its branch, as in Avro's own JSON encoding:
// {"Closed": {…}}. The decoder asks the encoder, so the two cannot disagree.
//
// The encoder reads a bare value by these rules:
//
//  1. Among scalar types, the one with the best rank takes it, and then the first.
//  2. Among records and maps, among enums, and among fixed types, the one with the best fit takes
//     it. A tie is an error, because these types differ in meaning and not only in encoding.
//
// A map or record can look like a named value. It counts as one if the branch needs its name.

const (
	// probeBytesMax limits an object that the decoder parses again, which takes many times its size
	// in memory. probesBytesMax limits their sum for one record. Other objects get their names.
	probeBytesMax  = 256 << 10
	probesBytesMax = 2 * JSONBytesMax
)

// jsonClass is a set of JSON types.
type jsonClass uint8

const (
	numberClass jsonClass = 1 << iota
	stringClass
	objectClass
	otherClass
)

// classesOf returns the JSON types that the values of an Avro type can have.
func classesOf(t *AvroType) jsonClass {
	switch t.Kind {
	case "record", "map":
		return objectClass
	case "float", "double":
		return numberClass | stringClass
	case "int", "long":
		if _, isTime := avroTime(t.Logical); isTime {
			return numberClass | stringClass
		}
		return numberClass
	case "string", "enum", "bytes", "fixed":
		if t.Logical == "decimal" {
			return numberClass
		}
		return stringClass
	}
	return otherClass
}

func classOfValue(value any) jsonClass {
	switch value.(type) {
	case json.Number:
		return numberClass
	case string:
		return stringClass
	case map[string]any:
		return objectClass
	}
	return otherClass
}

// doubt says when the bare value of a branch may be read as another branch.
type doubt uint8

const (
	never     doubt = iota
	ifNamed         // if its only member has the name of a branch
	sometimes       // depending on the value
)

// findDoubts returns the doubt of each branch, or nil if the union has none.
func findDoubts(branches []*AvroType) []doubt {
	var seen, shared jsonClass
	shapes, hasMap := map[uint64]int{}, false
	for _, branch := range branches {
		classes := classesOf(branch)
		seen, shared = seen|classes, shared|seen&classes
		if hasMap = hasMap || branch.Kind == "map"; branch.Kind == "record" {
			shapes[branch.shape]++
		}
	}
	doubts := make([]doubt, len(branches))
	for i, branch := range branches {
		switch classes := classesOf(branch); {
		case classes == objectClass && (shared&objectClass == 0 || !hasMap && shapes[branch.shape] == 1):
			doubts[i] = ifNamed
		case classes&shared&^otherClass != 0:
			doubts[i] = sometimes
		}
	}
	if !slices.Contains(doubts, sometimes) {
		return nil
	}
	return doubts
}

// fit says how closely a value resembles what the decoder writes for a type.
type fit uint8

const (
	exactFit  fit = iota
	respelled     // a number or a time has another spelling, or is rounded
	omitting      // a field is omitted
)

// choice is the branch that a value takes, or the reason why it takes none.
type choice struct {
	index int
	named bool // the value is {"branch": …}
	cells bool // the value fits only as a cell
	fit   fit
	err   error
}

// choiceKey identifies an object by its address.
type choiceKey struct {
	union  *AvroType
	object uintptr
	cells  bool
}

// ambiguityError has the names of the branches that fit a value equally well.
type ambiguityError []string

func (names ambiguityError) Error() string {
	return fmt.Sprintf("the value fits several branches of the union (%.300s); name one, as in {%.200q: VALUE}",
		strings.Join(names, ", "), names[0])
}

func isAmbiguity(err error) bool {
	_, is := errors.AsType[ambiguityError](err)
	return is
}

// isLimit reports whether an error ends the search for a branch.
func isLimit(err error) bool { return err == errSteps || err == errDeep || err == errLarge }

func (e *avroEncoder) union(t *AvroType, value any, depth int) error {
	null := slices.IndexFunc(t.Branches, isAvroNull)
	if null >= 0 && e.absent(value) {
		e.appendCount(null)
		return nil
	}
	named, inner := namedBranch(t, value)
	if null >= 0 && len(t.Branches) == 2 && named < 0 && (!e.cells || classOfValue(value) != objectClass) {
		e.appendCount(1 - null)
		return e.value(t.Branches[1-null], value, depth)
	}
	c := e.choose(t, value, depth)
	if c.err != nil || e.trying {
		e.fit = max(e.fit, c.fit)
		return c.err
	}
	if c.named {
		value = inner
	}
	cells := e.cells
	e.cells = c.cells
	e.appendCount(c.index)
	err := e.value(t.Branches[c.index], value, depth)
	e.cells = cells
	return err
}

// choose changes the type of a cell only if no branch fits otherwise. It remembers its choices in
// a trial, or recursive unions would take exponential time.
func (e *avroEncoder) choose(t *AvroType, value any, depth int) choice {
	key := choiceKey{union: t, cells: e.cells}
	if object, ok := value.(map[string]any); ok {
		key.object = reflect.ValueOf(object).Pointer()
	}
	c, known := e.choices[key]
	if known {
		return c
	}
	e.cells = false
	c = e.chooseNamedOrBare(t, value, depth)
	e.cells = key.cells
	if e.cells && c.err != nil && !isAmbiguity(c.err) {
		c = e.chooseNamedOrBare(t, value, depth)
		c.cells = true
	}
	if key.object != 0 && e.trying {
		if e.choices == nil {
			e.choices = map[choiceKey]choice{}
		}
		e.choices[key] = c
	}
	return c
}

func (e *avroEncoder) chooseNamedOrBare(t *AvroType, value any, depth int) choice {
	i, inner := namedBranch(t, value)
	if i < 0 {
		return e.chooseBare(t, value, depth)
	}
	named := e.try(t, i, inner, depth)
	named.named = true
	if named.err == nil && e.needsName(t, i, inner) {
		return named
	}
	if bare := e.chooseBare(t, value, depth); bare.err == nil || isLimit(bare.err) || isAmbiguity(bare.err) {
		return bare
	}
	return named
}

// needsName reports whether the decoder can write a value of a branch with the branch's name.
func (e *avroEncoder) needsName(t *AvroType, i int, value any) bool {
	if t.doubts == nil || t.doubts[i] == never {
		return false
	}
	if classOfValue(value) == objectClass {
		return true
	}
	_, bare := e.bareSuffix(t, i, value)
	return !bare
}

// bareSuffix reports whether a scalar identifies its branch. A whole floating-point number may need
// the suffix ".0" for that. Unlike a name, the suffix leaves it a number for filters and plots.
func (e *avroEncoder) bareSuffix(t *AvroType, i int, value any) (suffix string, ok bool) {
	if c := e.chooseBare(t, value, 0); c.err == nil && c.index == i {
		return "", true
	}
	number, isNumber := value.(json.Number)
	if !isNumber || !isAvroFloat(t.Branches[i]) || strings.ContainsAny(string(number), ".eE") {
		return "", false
	}
	c := e.chooseBare(t, number+".0", 0)
	return ".0", c.err == nil && c.index == i
}

func (e *avroEncoder) chooseBare(t *AvroType, value any, depth int) choice {
	var best choice
	var tied ambiguityError // the best branch, and those that are as good
	var failures []error
	class := classOfValue(value)
	e.stepsLeft -= len(t.Branches) / 8
	for i, branch := range t.Branches {
		if isAvroNull(branch) || !e.cells && classesOf(branch)&class == 0 {
			continue
		}
		order, peer := -1, false
		if tied != nil {
			leader := t.Branches[best.index]
			order = cmp.Compare(rank(branch, value), rank(leader, value))
			peer = class == objectClass || branch.Name != "" && branch.Kind == leader.Kind
		}
		if order > 0 || order == 0 && !peer {
			continue
		}
		switch c := e.try(t, i, value, depth); {
		case isLimit(c.err), c.err == nil && e.inDefault: // the specification gives a default the first branch
			return c
		case c.err != nil:
			failures = append(failures, c.err)
		case order < 0 || c.fit < best.fit:
			best, tied = c, append(tied[:0], branchName(branch))
		case c.fit == best.fit:
			tied = append(tied, branchName(branch))
		}
	}
	switch {
	case tied == nil:
		best.err = noBranch(t, value, failures)
	case len(tied) > 1:
		best.err = tied
	}
	return best
}

// noBranch returns the most specific error for a value that fits no branch.
func noBranch(t *AvroType, value any, failures []error) error {
	if len(failures) == 1 {
		return failures[0]
	}
	if i := slices.IndexFunc(failures, isAmbiguity); i >= 0 {
		return failures[i]
	}
	var names []string
	for _, branch := range t.Branches[:min(len(t.Branches), 50)] {
		names = append(names, branchName(branch))
	}
	return mismatch(value, fmt.Sprintf("one of [%.200s]", strings.Join(names, ", ")))
}

// try finds out how well a value fits a branch, and appends nothing.
func (e *avroEncoder) try(t *AvroType, i int, value any, depth int) choice {
	start, trying, outer, rounded := len(e.out), e.trying, e.fit, e.rounded
	e.trying, e.fit, e.rounded = true, exactFit, nil
	err := e.value(t.Branches[i], value, depth)
	c := choice{index: i, fit: e.fit, err: err}
	e.out, e.trying, e.fit, e.rounded = e.out[:start], trying, outer, rounded
	return c
}

// spells reports whether the decoder writes the encoded scalar as value, apart from a bareSuffix.
func spells(t *AvroType, encoded []byte, value any) bool {
	d := avroDecoder{in: encoded}
	text, _ := cellText(value)
	if isAvroFloat(t) {
		text = strings.TrimSuffix(text, ".0")
	}
	return d.value(t, 0) == nil && string(bytes.Trim(d.out, `"`)) == text
}

// rank is higher for the types that accept more than they should: floating-point types round,
// ordinary words are valid base64, and integers drop the fraction of 2.0.
func rank(t *AvroType, value any) int {
	number, _ := value.(json.Number)
	switch t.Kind {
	case "int", "long":
		if strings.Contains(string(number), ".") && !strings.ContainsAny(string(number), "eE") {
			return 3
		}
	case "float":
		return 2
	case "double":
		return 1
	case "bytes", "fixed":
		if t.Logical == "" {
			return 1
		}
	}
	return 0
}

// namedBranch returns the branch and the value of {"branch": value}, or -1.
func namedBranch(t *AvroType, value any) (int, any) {
	if object, _ := value.(map[string]any); len(object) == 1 {
		for name, inner := range object {
			return findBranch(t, name), inner
		}
	}
	return -1, nil
}

func findBranch(t *AvroType, name string) int {
	return slices.IndexFunc(t.Branches, func(branch *AvroType) bool { return branchName(branch) == name })
}

func branchName(t *AvroType) string { return cmp.Or(t.Name, t.Kind) }

func isAvroNull(t *AvroType) bool { return t.Kind == "null" }

func isAvroFloat(t *AvroType) bool { return t.Kind == "float" || t.Kind == "double" }

// union decodes a branch, and adds its name if the bare value does not identify it.
func (d *avroDecoder) union(t *AvroType, i, depth int) error {
	start := len(d.out)
	if err := d.value(t.Branches[i], depth); err != nil || t.doubts == nil || t.doubts[i] == never {
		return err
	}
	if d.probe == nil {
		d.probe = &avroEncoder{stepsLeft: stepsFor(JSONBytesMax)}
	}
	var suffix string
	var bare, isNumber bool
	if text := d.out[start:]; text[0] == '{' {
		bare = d.identifies(t, i, text)
	} else {
		suffix, bare = d.probe.bareSuffix(t, i, parseScalar(text))
		isNumber = text[0] != '"' || isAvroFloat(t.Branches[i]) // NaN is a string
	}
	switch {
	case d.probe.stepsLeft < 0:
		return errors.New("decoding takes too many steps: simplify the schema's unions")
	case bare:
		d.out = append(d.out, suffix...)
	case isNumber && d.bareNumbers:
		d.omittedNames = true
	default:
		name := appendName([]byte{'{'}, branchName(t.Branches[i]))
		d.out = append(slices.Insert(d.out, start, name...), '}')
	}
	return nil
}

// identifies reports whether the encoder reads a bare object as the given branch.
func (d *avroDecoder) identifies(t *AvroType, i int, text []byte) bool {
	if t.doubts[i] == ifNamed {
		d.probe.stepsLeft -= len(t.Branches) / 8
		if first, _, _ := bytes.Cut(text[2:], []byte(`"`)); findBranch(t, string(first)) < 0 {
			return true
		}
	}
	if len(text) > probeBytesMax || d.probedBytes > probesBytesMax {
		return false
	}
	d.probedBytes += len(text)
	value, err := parseDocument(string(text))
	if err != nil {
		return false
	}
	c := d.probe.choose(t, value, 0)
	d.probe.choices = nil // later objects may get the same addresses
	return c.err == nil && c.index == i && !c.named
}

// parseScalar parses a number or a string that the decoder has written.
func parseScalar(text []byte) any {
	switch {
	case text[0] != '"':
		return json.Number(text)
	case bytes.IndexByte(text, '\\') < 0:
		return string(text[1 : len(text)-1])
	}
	var value any
	_ = json.Unmarshal(text, &value) // it is valid
	return value
}
