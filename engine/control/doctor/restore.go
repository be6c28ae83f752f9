package doctor

import "cairn/engine/kafka/catalog"

// restore reports a full restore that has not completed.
func (d *diagnosis) restore(s *catalog.Snapshot) {
	if s.Restoring {
		d.addf(Bad, codeRestoreIncomplete, wholeCluster,
			"Kafka clients are refused, because a restore is in progress or was interrupted: wait for it, repeat `cairn restore`, or run `cairn restore --cancel`")
	}
}
