package broker

import (
	"maps"
	"strconv"

	"cairn/engine/broker/controller"
	"cairn/engine/kafka/settings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// effectiveSettings returns the static configuration, overridden by this broker's dynamic settings.
func (b *Broker) effectiveSettings() map[string]string {
	all := maps.Clone(b.cfg.Operator.Settings)
	own, _ := b.catalog.Current().BrokerOverrides(b.cfg.ID)
	maps.Copy(all, own)
	return all
}

// checkKeyStores returns an error if a change to this broker's settings names a key store or trust
// store that cannot be used.
func (b *Broker) checkKeyStores(q *controller.ResourceChange) *controller.Error {
	if q.Type != controller.BrokerResource || q.Name != strconv.Itoa(int(b.cfg.ID)) {
		return nil
	}
	proposed, changed := b.effectiveSettings(), false
	for _, c := range q.Changes {
		if c.Value != nil && c.Op == controller.SetConfig && settings.NamesKeys(c.Name) {
			proposed[c.Name], changed = *c.Value, true
		}
	}
	if !changed {
		return nil
	}
	for _, s := range b.stores {
		if err := s.CheckChange(proposed); err != nil {
			return &controller.Error{Kind: kerr.InvalidRequest, Message: err.Error()}
		}
	}
	return nil
}
