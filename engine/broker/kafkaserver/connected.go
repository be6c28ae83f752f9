package kafkaserver

import "cairn/engine/kafka/batch"

// ConnectedProducers tracks the producer ids in use on one connection. The node evicts producer
// state (epochs and sequence numbers) to bound its memory, but spares these producers while the
// connection is open. The methods may be called from any goroutine.
type ConnectedProducers interface {
	// Use marks a producer id as in use on this connection. Negative ids are ignored.
	Use(producer int64)
	Close()
}

// untracked is a ConnectedProducers that does nothing. It is used if Deps.TrackProducers is nil.
type untracked struct{}

func (untracked) Use(int64) {}
func (untracked) Close()    {}

func (d *Deps) trackProducers() ConnectedProducers {
	if d.TrackProducers == nil {
		return untracked{}
	}
	return d.TrackProducers()
}

// useProducerOf marks the producer of batch b as in use on this connection, so that the node does
// not evict that producer's epoch and sequence numbers from memory.
func (c *conn) useProducerOf(b []byte) {
	if h, err := batch.Parse(b); err == nil {
		c.producers.Use(h.ProducerID)
	}
}

// OpenConnections returns the number of open connections of s.
func OpenConnections(s *Server) int64 { return s.open.Load() }
