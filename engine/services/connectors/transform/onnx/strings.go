package onnx

import (
	"fmt"
	"iter"
	"math"

	"cairn/engine/base/limits"
)

// stringTable numbers the strings of a model, so that tensors hold them as numbers and equal strings
// are equal numbers. The strings of the file come first, and those of the current row follow.
type stringTable struct {
	list  []string
	ids   map[string]int
	fixed int // the number of strings from the file
}

func (s *stringTable) id(text string) float64 {
	id, ok := s.ids[text]
	if !ok {
		id = len(s.list)
		s.ids[text], s.list = id, append(s.list, text)
	}
	return float64(id)
}

// forgetRow removes the strings that only the last row had.
func (s *stringTable) forgetRow() {
	for _, text := range s.list[s.fixed:] {
		delete(s.ids, text)
	}
	clear(s.list[s.fixed:])
	s.list = s.list[:s.fixed]
}

// feature returns the element for a string of a row. An empty string is a missing value.
func (s *stringTable) feature(text string) (float64, error) {
	switch {
	case text == "":
		return math.NaN(), nil
	case len(text) > labelBytesMax:
		return 0, fmt.Errorf("the string %.40q has %d bytes, and at most %d are allowed", text, len(text), labelBytesMax)
	}
	return s.id(text), nil
}

// intern returns the element for a string of the file.
func (l *loader) intern(text string) float64 {
	if len(text) > labelBytesMax {
		refuse("the string %.40q has more than %d bytes", text, labelBytesMax)
	}
	s := &l.model.strings
	id := s.id(text)
	if len(s.list) > s.fixed {
		s.fixed++
		l.reserve(8 + len(text)/8)
	}
	return id
}

// internAll returns the elements for a repeated field of strings.
func (l *loader) internAll(texts iter.Seq[message]) (ids []float64) {
	for text := range texts {
		if len(ids) == limits.ModelElementsMax {
			refuse("a list has more than %d values", limits.ModelElementsMax)
		}
		ids = append(ids, l.intern(string(text)))
	}
	return ids
}
