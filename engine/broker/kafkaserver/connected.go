package kafkaserver

import "cairn/engine/broker/batch"

// ConnectedProducers protects the state of one connection's producers from eviction while the
// connection is open. Its methods may be called from any goroutine.
type ConnectedProducers interface {
	// Use marks a producer id as in use on this connection. Negative ids are ignored.
	Use(producer int64)
	Close()
}

// untracked is the ConnectedProducers of a server without Deps.TrackProducers.
type untracked struct{}

func (untracked) Use(int64) {}
func (untracked) Close()    {}

func (d *Deps) trackProducers() ConnectedProducers {
	if d.TrackProducers == nil {
		return untracked{}
	}
	return d.TrackProducers()
}

// useProducerOf marks the producer of batch b as in use on this connection, which protects its
// state from eviction.
func (c *conn) useProducerOf(b []byte) {
	if h, err := batch.Parse(b); err == nil {
		c.producers.Use(h.ProducerID)
	}
}

// OpenConnections returns the number of open connections of s.
func OpenConnections(s *Server) int64 { return s.open.Load() }
