package doctor

import "cairn/engine/kafka/catalog"

// restore reports a full restore that has not completed.
func (d *diagnosis) restore(s *catalog.Snapshot) {
	if s.Restoring {
		d.addf(Bad, codeRestoreIncomplete, wholeCluster,
			"Kafka clients are refused, because a restore or an import from Kafka has not finished: "+
				"wait for it, repeat `cairn restore` (with --finish after --follow), or run `cairn restore --cancel`")
	}
}
