package topics

import "slices"

// keepUnclean is called at shutdown. If the previous shutdown was unclean and the controller has
// not acted on that yet, the next registration must report an unclean shutdown again.
func (o *owner) keepUnclean() {
	if !slices.ContainsFunc(o.sorted(), o.awaitsCheck) {
		return
	}
	for _, dir := range o.deps.Dirs {
		dir.KeepUnclean()
	}
}

// awaitsCheck reports whether the controller has yet to remove a replica from the ISR and ELR, if
// the previous shutdown was unclean (catalog.Snapshot.Forgetful).
func (o *owner) awaitsCheck(p *part) bool {
	t := o.applied.TopicByID(p.topicID)
	if t == nil || t.Settings.Flushed && !t.Partition(p.tp.Partition).Unflushed {
		return false
	}
	cp, self := t.Partition(p.tp.Partition), o.cfg.BrokerID
	return cp.CountsOn(self) && len(cp.ISR)+len(cp.ELR) > 1 && (!o.registered() || o.applied.Forgetful(t, cp, self))
}
