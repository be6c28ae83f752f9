package doctor

import (
	"slices"
	"strconv"

	"cairn/engine/base/plural"
	"cairn/engine/kafka/catalog"
)

// olderReleases reports the nodes that ignore cairn.append and cairn.audit, if a topic relies on them.
func (d *diagnosis) olderReleases(s *catalog.Snapshot) {
	var nodes, topics []string
	for b := range s.Brokers() {
		if b.Features[catalog.Events][1] < 1 {
			nodes = append(nodes, strconv.Itoa(int(b.ID)))
		}
	}
	for t := range s.Topics() {
		if !t.Deleting && (t.Settings.Conditional || t.Settings.Audit) {
			topics = append(topics, t.Name)
		}
	}
	if len(nodes) > 0 && len(topics) > 0 {
		slices.Sort(nodes)
		slices.Sort(topics)
		d.addf(Bad, codeTopicFeatureUnsupported, wholeCluster,
			"cairn.append=conditional or cairn.audit=true is set on %s (%s), but an older release would neither check nor sign the records as their leader; upgrade or stop these nodes: %s",
			plural.Count(len(topics), "topic"), abbreviate(topics), abbreviate(nodes))
	}
}
