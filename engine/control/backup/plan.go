package backup

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"cairn/engine/api/fleet/order"
	"cairn/engine/base/quantity"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
	"cairn/engine/storage/backup/archive"
)

// ordersNote is for a fleet's centre. See order.Header.Restored.
const ordersNote = "upgraded sites do not start the backup's orders, because you may have cancelled or replaced them since; " +
	"run `cairn fleet sync` on each laptop, and repeat the orders that `cairn fleet status` then shows as lost; " +
	"if a site has not been upgraded, or a laptop sent orders before its upgrade, " +
	"also repeat each `cairn fleet cancel` since the backup before the sites reconnect"

// plan holds the Kafka metadata that a restore creates.
type plan struct {
	topics []fittedTopic // in the order of the manifest
	// brokerDefaults holds the new cluster-wide dynamic settings, or is nil if they stay unchanged.
	brokerDefaults map[string]string
	shares         []archive.GroupOffsets
	notes          []string
	// settings holds the broker settings that apply after the restore.
	settings *settings.Broker
}

// makePlan fits a backup to a cluster. It fails if the cluster rejects the backup's settings. See
// restoreOptions for keepExpired.
func makePlan(m *archive.Manifest, s *catalog.Snapshot, keepExpired bool) (*plan, error) {
	p := new(plan)
	nodes := max(s.BrokerCount(), 1) // this node may still be registering
	current, _ := s.DefaultBrokerOverrides()
	defaults, notes := fitBrokerDefaults(current, m.Header.BrokerDefaults, nodes)
	if p.notes = notes; !maps.Equal(defaults, current) {
		if err := s.Settings.ValidateBroker(defaults, false); err != nil {
			return nil, fmt.Errorf("this cluster rejects the backup's cluster-wide settings: %q", err.Error())
		}
		p.brokerDefaults = defaults
	}
	own, _ := s.BrokerOverrides(s.Base().BrokerID)
	p.settings = settings.NewBroker(s.Base().Static, defaults, own)
	cluster := target{nodes: nodes, settings: p.settings, keepExpired: keepExpired}
	changed := map[string][]string{} // topic names by change
	for i := range m.Topics {
		t := cluster.fit(&m.Topics[i])
		if err := cluster.settings.ValidateTopic(t.settings); err != nil {
			return nil, fmt.Errorf("this cluster rejects the settings of topic %s: %q", t.name, err.Error())
		}
		for _, change := range t.changes {
			changed[change] = append(changed[change], t.name)
		}
		if strings.HasPrefix(t.name, order.TopicPrefix) && t.name != order.SitesTopic {
			changed[ordersNote] = append(changed[ordersNote], t.name)
		}
		p.topics = append(p.topics, t)
	}
	for _, change := range slices.Sorted(maps.Keys(changed)) {
		p.notes = append(p.notes, nameTopics(changed[change])+": "+change)
	}
	p.shares, notes = fitShareGroups(m)
	p.notes = append(p.notes, notes...)
	return p, nil
}

// expiryNotes says when retention will delete the restored records, if they arrive at the given time.
func (p *plan) expiryNotes(m *archive.Manifest, arrival time.Time) (notes []string) {
	const unlimited = time.Duration(math.MaxInt64)
	names := map[time.Duration][]string{} // by retention
	for i := range p.topics {
		t := &p.topics[i]
		if catalog.IsHidden(t.name) || !hasRecords(&m.Topics[i]) {
			continue
		}
		retention := unlimited
		if set := p.settings.Topic(t.settings); set.Delete && set.Retention >= 0 {
			retention = set.Retention
		}
		names[retention] = append(names[retention], t.name)
	}
	for _, retention := range slices.Sorted(maps.Keys(names)) {
		text := "the records have no time limit"
		if retention != unlimited {
			text = fmt.Sprintf("this cluster keeps each record for %s after copying it, and deletes the first ones at %s; to keep them longer, raise retention.ms",
				quantity.Words(retention), arrival.Add(retention).UTC().Format(time.RFC3339))
		}
		notes = append(notes, nameTopics(names[retention])+": "+text)
	}
	return notes
}

func hasRecords(t *archive.Topic) bool {
	return slices.ContainsFunc(t.Partitions, func(r archive.Range) bool { return r.End > r.Start })
}

// nameTopics names the first few topics of a list.
func nameTopics(names []string) string {
	const shown = 5
	if len(names) == 1 {
		return "topic " + names[0]
	}
	text := "topics " + strings.Join(names[:min(len(names), shown)], ", ")
	if len(names) > shown {
		text += fmt.Sprintf(" and %d more", len(names)-shown)
	}
	return text
}
