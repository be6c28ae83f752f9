package main

import (
	"fmt"
	"os/exec"
	"path/filepath"

	"cairn/test/bench/measure"
)

// keysCostMost is how much more processor time three nodes may take that talk under TLS.
const keysCostMost = 1.25

// measureKeys: three nodes that talk under TLS, each by its key, beside three that talk in the
// clear. The replicas go over these connections, and so do the ensemble's messages.
func measureKeys(b *bench) ([]row, error) {
	dir, err := b.clear("keys")
	if err != nil {
		return nil, err
	}
	var sides [2]nodes
	for i, name := range []string{"keys", "clear"} {
		if sides[i], err = b.startNodes(filepath.Join(dir, name), replicatedNodes); err != nil {
			return nil, err
		}
		defer sides[i].kill()
	}
	out, err := exec.CommandContext(b.ctx, b.cairn, "cluster", "invite", "--http", sides[0][0].HTTP, "--address", "127.0.0.1").CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("cairn cluster invite: %w: %s", err, out)
	}
	var rows []row
	for _, l := range replicatedLoads {
		var took [2]measure.Figures
		for i := range b.runs {
			for side, at := range sides {
				got, err := b.replicatedRun(at, fmt.Sprintf("keys-%d-%d", l.records, i), l)
				if err != nil {
					return rows, err
				}
				took[side] = append(took[side], float64(got.cpu.Microseconds())/(float64(got.Payload)/1e6))
			}
		}
		r := row{
			name: fmt.Sprintf("nodes talk under TLS, replication factor 3, acks=all, %v: processor time of all boxes", l), unit: "µs/MB",
			cairn: took[0], floor: took[1], durable: flushedOnAll, note: "floor: three boxes that talk in the clear",
		}
		rows = append(rows, r.ratio(keysCostMost, false))
	}
	return rows, nil
}
