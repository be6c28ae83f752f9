package doctor

import "cairn/engine/base/plural"

// KeyIndex describes a partition on this node whose key index is failing or far behind its log.
type KeyIndex struct {
	Partition string
	// Behind is the number of offsets that are not indexed yet. Err is the latest failure, or nil.
	Behind int64
	Err    error
}

func (d *diagnosis) keyIndexes(all []KeyIndex) {
	var failing, building []string
	var cause error
	var behind int64
	for _, x := range all {
		if x.Err != nil {
			failing, cause = append(failing, x.Partition), x.Err
		} else {
			building, behind = append(building, x.Partition), behind+x.Behind
		}
	}
	if len(failing) > 0 {
		d.addf(Bad, codeKeyIndexFailing, about(d.node),
			"this node cannot update the key index of %s (%s), so conditional appends and `cairn get` fail for the partitions that it leads: %v",
			plural.Count(len(failing), "partition"), abbreviate(failing), cause)
	}
	if len(building) > 0 {
		d.addf(Note, codeKeyIndexBuilding, about(d.node),
			"this node is building the key index of %s (%s), with %d offsets to go; until then, conditional appends and `cairn get` are delayed for the partitions that it leads",
			plural.Count(len(building), "partition"), abbreviate(building), behind)
	}
}
