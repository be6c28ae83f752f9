package txn

import (
	"fmt"
	"strings"
)

// Some summarizes a list for the operator: its length, and its first few names.
type Some struct {
	Count int      `json:"Count,omitempty"`
	Names []string `json:"Names,omitempty"`
}

const someMax = 3

// SomeOf summarizes a list of names.
func SomeOf(names []string) Some { return Some{len(names), names[:min(len(names), someMax)]} }

// Add merges another summary into s.
func (s *Some) Add(others Some) {
	s.Count += others.Count
	names := append(s.Names[:len(s.Names):len(s.Names)], others.Names...)
	s.Names = names[:min(len(names), someMax)]
}

func (s Some) String() string {
	text := strings.Join(s.Names, ", ")
	if more := s.Count - len(s.Names); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
