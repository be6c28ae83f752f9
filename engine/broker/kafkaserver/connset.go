package kafkaserver

import (
	"iter"
	"maps"
)

// connSet holds the open connections. Its keys are serial numbers, because the order of a map with
// pointer keys would differ when the simulation replays a seed.
type connSet struct {
	bySerial map[uint64]*conn
	added    uint64
}

func (s *connSet) add(c *conn) {
	if s.bySerial == nil {
		s.bySerial = map[uint64]*conn{}
	}
	s.added++
	c.serial = s.added
	s.bySerial[c.serial] = c
}

func (s *connSet) remove(c *conn) { delete(s.bySerial, c.serial) }

func (s *connSet) all() iter.Seq[*conn] { return maps.Values(s.bySerial) }
