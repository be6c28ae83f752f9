//go:build site

package site

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/test/harness"
	"cairn/test/records"
	"cairn/test/site/ledger"
)

const controlAttribute = 0x20 // of a batch with a transaction marker

// flipBits damages the logs of a stopped site. One node gets flipped bits in several topics. The
// latest state of each transform is damaged on all nodes, so that no replica can repair it.
func (s *site) flipBits(st step) {
	s.Stop()
	victim := s.Nodes[st.node]
	topics := []string{"raw", "clean", "windows", "logs", "events", "__transaction_state"}
	if s.services != nil {
		topics = append(topics, mqttLog, "__consumer_offsets", "_schemas", "jobs")
	}
	for _, topic := range topics {
		all := s.batches(victim, topic+"-*")
		s.flip(all[st.random.IntN(len(all))], st.random)
	}
	for _, name := range []string{"clean", "windows", "copy"} {
		for _, n := range s.Nodes {
			all := s.batches(n, "__cairn_transform."+name+".*")
			s.flip(all[len(all)-1], st.random)
		}
	}
	s.Start()
	s.mayRestart()
	s.underLoad(func() {
		s.retry("scrub")
		for _, n := range s.Nodes {
			repaired := ledger.Risk{Subject: fmt.Sprint("node/", n.ID), Code: "corruption-repaired"}
			s.awaitFinding(repaired.Subject, repaired.Code)
			s.risks = append(s.risks, repaired)
		}
	})
}

// storedBatch is a batch, and the segment file that holds it.
type storedBatch struct {
	file  string
	bytes []byte
}

// batches returns the batches of the matching partitions, without transaction markers.
func (s *site) batches(n *harness.Node, pattern string) (all []storedBatch) {
	s.t.Helper()
	files, _ := filepath.Glob(filepath.Join(n.Data(), "topics", pattern, "*.log"))
	for _, file := range files {
		rest, err := os.ReadFile(file)
		harness.Must(s.t, err)
		for len(rest) > 0 {
			var b records.Batch
			b, rest, err = records.NextBatch(rest)
			harness.Must(s.t, err)
			var header kmsg.RecordBatch
			harness.Must(s.t, header.ReadFrom(b.Bytes))
			if header.Attributes&controlAttribute == 0 && header.NumRecords > 0 {
				all = append(all, storedBatch{file, b.Bytes})
			}
		}
	}
	if len(all) == 0 {
		s.t.Fatalf("node %d has no records in %s", n.ID, pattern)
	}
	return all
}

// flip changes one bit of a batch's records.
func (s *site) flip(b storedBatch, random *rand.Rand) {
	segment, err := os.ReadFile(b.file)
	harness.Must(s.t, err)
	at := records.BatchHeaderBytes + random.IntN(len(b.bytes)-records.BatchHeaderBytes)
	segment[bytes.Index(segment, b.bytes)+at] ^= 1 << random.IntN(8)
	harness.Must(s.t, os.WriteFile(b.file, segment, 0o644))
}
