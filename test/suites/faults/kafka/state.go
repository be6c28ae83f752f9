package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"cairn/test/records"
)

// stateName is the file of the State, written beside it and renamed after each round. What was
// acknowledged is in the journals (records.Journal, java.go).
const stateName = "state.json"

// State is where a run stands.
type State struct {
	Seed   uint64
	Rounds int // that were judged
	Octet  int // of the network: the nodes keep their addresses
	// JavaRuns counts the runs: each begins the values of its Java producers with its own number.
	JavaRuns int
	Shape    Shape
	records.State
}

// Shape is how much load there is. It stays the same for all chunks of a run.
type Shape struct {
	Topics, Partitions int // Partitions of each topic
	Keys               int // of all producers
	DiskMB             int // of each node's own file system; 0: it has none
	Java               int // producers of Kafka's own client, each with a topic
}

// loadState reads what an earlier run has left. ok is false when there was none.
func loadState(dir string) (s State, ok bool, err error) {
	b, err := os.ReadFile(filepath.Join(dir, stateName))
	if errors.Is(err, os.ErrNotExist) {
		return s, false, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &s)
	}
	return s, err == nil, err
}

// save writes the state. The ledger must be at rest if clean is told.
func (s *Suite) save(clean bool) error {
	s.state.State = s.ledger.State(s.ends, clean)
	if err := s.journal.Flush(); err != nil {
		return fmt.Errorf("write what was acknowledged: %w", err)
	}
	b, err := json.Marshal(&s.state)
	if err != nil {
		return err
	}
	name := filepath.Join(s.dir, stateName)
	if err := os.WriteFile(name+".tmp", b, 0o644); err != nil {
		return err
	}
	return os.Rename(name+".tmp", name)
}
