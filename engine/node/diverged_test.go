package node

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cairn/engine/broker/scrub"
	"cairn/engine/ensemble"
)

// Node 2 loses the writes that only node 1 shares, and forms a quorum with node 3. Node 1 has invited
// the others, so without its log, it knows their addresses and keys only from member.json.
func TestLostZnodeWritesAreReportedUntilAccepted(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := joinedBySecret(t)
		for id, cfg := range s.configs {
			cfg.adjust.Ensemble = func(c *ensemble.Config) { c.VoterWait = time.Second }
			s.configs[id] = cfg
		}
		dir, older := filepath.Join(s.configs[2].Data, ensembleDir), filepath.Join(t.TempDir(), "older")
		s.stop(2)
		s.stop(3)
		if err := os.CopyFS(older, os.DirFS(dir)); err != nil {
			t.Fatal(err)
		}
		s.open(2)
		s.ready(2)
		c := s.kafka()
		writeSingly(t, c, 2, 3)
		c.Close()
		s.stop(1)
		s.stop(2)
		if err := errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(older))); err != nil {
			t.Fatal(err)
		}
		s.open(2)
		s.open(3)
		s.ready(2)
		s.ready(3)

		s.open(1)
		s.eventually("node 1 finds that it has diverged", func() bool { return errors.Is(s.nodes[1].Failed(), ensemble.ErrDiverged) })
		s.stop(1)
		s.open(1)
		s.ready(1)
		s.shows(1, "/znode-9")
		const lost = "znode writes are lost"
		s.eventually("node 3 reports the loss", func() bool { return strings.Contains(problems(s.nodes[3]), lost) })
		if status := s.nodes[1].scrub.Status(); status.Orphans != 1 {
			t.Errorf("the log of the lost topic is not kept: %+v", status)
		}
		got, err := s.nodes[2].scrub.StartAll(scrub.Request{AcceptLoss: true, Znodes: true})
		if err != nil || len(got.Nodes[0].Accepted) == 0 {
			t.Fatalf("%+v, %v", got, err)
		}
		s.eventually("the report is cleared", func() bool { return !strings.Contains(problems(s.nodes[3]), lost) })
	})
}
