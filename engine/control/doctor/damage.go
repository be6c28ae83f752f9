package doctor

import (
	"fmt"
	"slices"

	"cairn/engine/storage/damage"
)

// damagedMax is the maximum number of corruption findings per node.
const damagedMax = 10

// corruption adds a finding for each corrupt file that is not repaired, and one finding per node
// that summarizes the repaired files.
func (d *diagnosis) corruption(nodes []damage.ScrubStatus) {
	for _, n := range nodes {
		d.orphans(n)
		var repaired []string
		open := 0
		for _, r := range n.Damage {
			if d.rollback(n.Node, r) {
				continue
			}
			if r.State == damage.Repaired {
				repaired = append(repaired, r.Subject())
				continue
			}
			code := codeDataLost
			if r.State != damage.Lost && r.Kind != damage.Diverged {
				code, d.corrupt = codeDataCorrupt, append(d.corrupt, r.Partition)
			}
			if open++; open <= damagedMax {
				d.addf(Bad, code, about(n.Node, "data", r.Subject()), "node %d: %s", n.Node, DescribeDamage(r))
			}
		}
		if open > damagedMax {
			d.addf(Bad, codeCorruptionUnlisted, about(n.Node),
				"node %d has more corruption: `cairn scrub --status` lists it", n.Node)
		}
		if len(repaired) > 0 {
			d.addf(Note, codeCorruptionRepaired, about(n.Node),
				"node %d has repaired corruption in %s; nothing was lost, but replace its disk if this recurs", n.Node, abbreviate(slices.Compact(slices.Sorted(slices.Values(repaired)))))
		}
	}
}

// DescribeDamage describes a corrupt file, the state of its repair, and what an admin can do.
func DescribeDamage(r damage.Report) string {
	accept := ""
	if r.Topic() != "" {
		accept = fmt.Sprintf("`cairn scrub --accept-loss %s`", shellWord(r.Topic()))
	}
	if text := describeReplica(r, accept); text != "" {
		return text
	}
	where := fmt.Sprintf("%s at byte %d (%s)", r.Path, r.Position, r.Cause)
	if r.Partition != "" {
		where = fmt.Sprintf("partition %s, in %s", r.Partition, where)
	}
	switch {
	case r.State == damage.Repaired:
		return fmt.Sprintf("repaired corruption in %s: %s", where, r.Detail)
	case r.State == damage.Lost && accept != "":
		return fmt.Sprintf("partition %s was corrupt and %s: %s. The damaged bytes are in %s. %s clears this report", r.Partition, r.Cause, r.Detail, r.Path, accept)
	case r.State == damage.Waiting && accept != "":
		return fmt.Sprintf("corruption in %s: %s. The repair continues when an intact copy is reachable; %s discards the records instead", where, r.Detail, accept)
	case r.State == damage.Unrepairable && accept != "":
		return fmt.Sprintf("corruption in %s: %s. Restore the file from a backup, or discard the records with %s", where, r.Detail, accept)
	case r.State == damage.Repairing && r.Detail == "":
		return fmt.Sprintf("corruption in %s is being repaired", where)
	}
	return fmt.Sprintf("corruption in %s: %s", where, r.Detail)
}
