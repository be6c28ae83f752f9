package clitest

import (
	"strings"
	"sync"
)

// Output is what a command writes while it runs.
type Output struct {
	mu   sync.Mutex // protects text
	text strings.Builder
}

func (s *Output) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(b)
}

func (s *Output) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}
