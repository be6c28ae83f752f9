package shareserver

import (
	"context"
	"time"
)

// Goroutines are reused, because growing a new stack for each request and each write takes a large
// part of the CPU time of a single record.
const (
	sparesMax = 4
	spareLife = 5 * time.Second
)

// spawn runs f on another goroutine without waiting, or returns false after Close.
func (s *Server) spawn(f func()) bool {
	s.spawning.Lock()
	defer s.spawning.Unlock()
	if s.ctx.Err() != nil {
		return false
	}
	select {
	case s.tasks <- f:
	default:
		s.running.Go(func() { s.runTasks(f) })
	}
	return true
}

func (s *Server) runTasks(f func()) {
	life, cancel := context.WithTimeout(s.ctx, spareLife)
	defer cancel()
	for f != nil {
		f()
		if f = nil; s.spares.Add(1) <= sparesMax {
			select {
			case f = <-s.tasks:
			case <-life.Done():
			}
		}
		s.spares.Add(-1)
	}
}
