package steps

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// resemblance is how closely a field's name points at an input of a model.
type resemblance int

const (
	unrelated   resemblance = iota
	abbreviated             // vibration for vib
	sameKey                 // vib.value
	sameLastKey             // s.vib; from here on, a name identifies its input
	sameLetters             // Vib
	sameName
)

// orderFields returns the fields in the order of a model's named inputs. They keep their positions
// unless a name points at another input. Then the names must identify every input, because a guess
// would give wrong predictions that nobody notices. After an error, the order is unchanged.
func orderFields(fields []*field, inputs []string) ([]*field, error) {
	if len(inputs) != len(fields) {
		return fields, nil
	}
	ordered, weakest := matchInputs(fields, inputs)
	for i, f := range ordered {
		switch {
		case f == nil || f == fields[i]:
		case weakest >= sameLastKey:
			return ordered, nil
		default:
			return fields, fmt.Errorf("field %q is named like input %q, but is in the position of %q: reorder the fields, or rename them in a jq step",
				f.text, inputs[i], inputs[slices.Index(fields, f)])
		}
	}
	return fields, nil
}

// matchInputs returns the field that each input resembles most, or nil, and the weakest of those
// resemblances. Among equals, only the field in the input's own position counts.
func matchInputs(fields []*field, inputs []string) (ordered []*field, weakest resemblance) {
	ordered = make([]*field, len(inputs))
	taken := make([]bool, len(fields))
	for level := sameName; level > unrelated; level-- {
		for i, input := range inputs {
			if ordered[i] == nil && !taken[i] && fields[i].resembles(input) == level {
				ordered[i], taken[i], weakest = fields[i], true, level
			}
		}
		for i, input := range inputs {
			var candidates []int
			for j := 0; j < len(fields) && ordered[i] == nil; j++ {
				if !taken[j] && fields[j].resembles(input) == level {
					candidates = append(candidates, j)
				}
			}
			if len(candidates) == 1 {
				ordered[i], taken[candidates[0]], weakest = fields[candidates[0]], true, level
			}
		}
	}
	if slices.Contains(ordered, nil) {
		weakest = unrelated
	}
	return ordered, weakest
}

func (f *field) resembles(input string) resemblance {
	const abbreviationMin = 3
	want := lettersOf(input)
	keys := strings.Split(f.text, ".")
	last := lettersOf(keys[len(keys)-1])
	switch {
	case f.name == input:
		return sameName
	case lettersOf(f.name) == want:
		return sameLetters
	case last == want:
		return sameLastKey
	case slices.ContainsFunc(keys, func(key string) bool { return lettersOf(key) == want }):
		return sameKey
	case min(len(last), len(want)) >= abbreviationMin && (strings.HasPrefix(last, want) || strings.HasPrefix(want, last)):
		return abbreviated
	}
	return unrelated
}

// lettersOf returns the letters and digits of a name, in lower case.
func lettersOf(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, name)
}
