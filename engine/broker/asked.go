package broker

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/broker/catalog"
	"cairn/engine/broker/settings"
)

// Check runs the validation of Open on the operator's settings, and reads the key stores that they
// name. id is 0 if the broker has none yet; strict is Config.Strict.
func Check(k Asked, id int32, strict bool) (settings.Resolved, error) {
	resolved, err := k.resolve(id, strict)
	if err != nil {
		return resolved, err
	}
	for _, l := range resolved.Listeners {
		if !l.TLS() {
			continue
		}
		if _, err := openStores(l.For(resolved.Settings)); err != nil {
			return resolved, fmt.Errorf("listener %s: %w", l.Name, err)
		}
	}
	return resolved, nil
}

func (k *Asked) resolve(id int32, strict bool) (settings.Resolved, error) {
	return settings.Startup{
		Listen: k.Listen, ListenChosen: k.ListenChosen, Secure: k.Secure, AdvertisedHost: k.AdvertisedHost, AdvertisedPort: k.AdvertisedPort,
		Settings: k.Settings, NodeID: id, Strict: strict,
	}.Resolve()
}

// heed validates the operator's broker settings, and takes the listeners and the authorizer from
// them.
func (b *Broker) heed() error {
	k := &b.cfg.Asked
	resolved, err := k.resolve(b.cfg.ID, b.cfg.Strict)
	if err != nil {
		return err
	}
	k.Settings, k.unkept, b.authorizer = resolved.Settings, resolved.Unkept, resolved.Authorizer
	for _, l := range resolved.Listeners {
		k.doors = append(k.doors, door{l.Listener, l.Mechanisms})
	}
	return nil
}

// door is a listener as the broker opens it.
type door struct {
	settings.Listener
	mechanisms []string // by which clients log in; nil: they do not
}

// refused is the address at which a listener could not be opened, as the operator has said it.
func (k *Asked) refused(err error) string {
	for _, d := range k.doors {
		if strings.Contains(err.Error(), "kafka listener "+d.Name+" on ") {
			return d.Listen
		}
	}
	return k.Listen
}

// Unkept are the broker settings that somebody has made, in the configuration or with Kafka's
// tools, and that do nothing here.
func (b *Broker) Unkept() []settings.Unkept {
	s := b.catalog.Current()
	own, _ := s.BrokerOverrides(b.cfg.ID)
	all, _ := s.DefaultBrokerOverrides()
	list := slices.Concat(b.cfg.Asked.unkept, settings.UnkeptOf(all), settings.UnkeptOf(own))
	if u, differs := minInSyncDiffers(b.cfg.Asked.Settings["min.insync.replicas"], s); differs {
		list = append(list, u)
	}
	slices.SortStableFunc(list, func(a, b settings.Unkept) int { return cmp.Compare(a.Name, b.Name) })
	return slices.CompactFunc(list, func(a, b settings.Unkept) bool { return a.Name == b.Name })
}

// minInSyncDiffers compares what this node's file says of min.insync.replicas with the value that
// the cluster has.
func minInSyncDiffers(file string, s *catalog.Snapshot) (settings.Unkept, bool) {
	want, err := strconv.Atoi(strings.TrimSpace(file))
	if err != nil { // nothing, or auto
		return settings.Unkept{}, false
	}
	is := s.Settings.Topic(nil).MinInSyncReplicas(settings.AutoReplication(s.BrokerCount()))
	return settings.Unkept{
		Name: "min.insync.replicas", Grave: want > is,
		Why: fmt.Sprintf("the cluster has one value, which comes to %d, and this node's file says %d: change the cluster's with "+
			"kafka-configs.sh --alter --entity-type brokers --entity-default --add-config min.insync.replicas=%d, or the file", is, want, want),
	}, want != is
}

// NameUnkept names in the log what does nothing, once the node is ready.
func (b *Broker) NameUnkept() {
	var harmless []string
	for _, u := range b.Unkept() {
		if !u.Grave && u.Why == "" {
			harmless = append(harmless, u.Name)
			continue
		}
		b.deps.Observer.Log.Warn("setting without effect", "setting", u.Name, "reason", u.Why)
	}
	if len(harmless) > 0 {
		b.deps.Observer.Log.Warn("settings of Kafka that have no effect in cairn", "settings", strings.Join(harmless, ","))
	}
}
