package topics

import (
	"slices"
	"strings"

	"cairn/engine/base/plural"
	"cairn/engine/broker/logrepair"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/damage"
	"cairn/engine/storage/journal"
	"cairn/engine/storage/seglog"
)

// If corruption has destroyed a commit of a log directory's journal (seglog.JournalLoss), any log
// in the directory may be shorter than what it had acknowledged. That is handled in these steps:
//
//  1. The broker registers with catalog.LogDir.Incomplete.
//  2. The controller removes the directory's replicas from the ISR and ELR, unless no other replica
//     would remain (catalog.Snapshot.Forgetful). They catch up like any other follower.
//  3. Once the controller has dealt with every replica, the loss is settled, and the broker withdraws
//     the flag. The loss is reported until an administrator accepts it, but only for the topics in
//     which no other replica could take over.

// journalLoss follows the controller's decisions about the replicas of one log directory.
type journalLoss struct {
	dir       *seglog.Dir
	undecided []*part  // nil until the broker has registered
	kept      []string // topics that continue with a replica in the directory
}

// findJournalLosses returns the directories that have a loss, and counts the unsettled losses as
// detected corruption.
func findJournalLosses(dirs []*seglog.Dir, to *reports) (all []*journalLoss) {
	for _, dir := range dirs {
		loss := dir.Journal.Loss()
		if loss.Pending() {
			to.found(seglog.TopicPartition{}, loss.Corruption())
		}
		if loss != nil {
			all = append(all, &journalLoss{dir: dir})
		}
	}
	return all
}

// followJournalLosses is called after each change of the cluster metadata. It rarely writes a file,
// and then blocks. A write that fails is retried at the next change.
func (o *owner) followJournalLosses() {
	if !o.registered() {
		return
	}
	for _, x := range o.journalLosses {
		loss := x.dir.Journal.Loss()
		switch {
		case loss.Pending():
			if x.decided(o) && x.dir.Journal.SettleLoss(x.kept) == nil {
				x.report(o.reports, loss)
				if o.deps.LossSettled != nil {
					o.deps.LossSettled()
				}
			}
		case loss != nil:
			for _, topic := range loss.Topics {
				if t := o.applied.Topic(topic); t == nil || t.Deleting {
					_ = x.dir.Journal.AcceptLoss(topic)
				}
			}
		}
	}
}

// decided reports whether the controller has dealt with all replicas in the directory.
func (x *journalLoss) decided(o *owner) bool {
	self := o.cfg.BrokerID
	if x.undecided == nil {
		x.undecided = o.sorted()
	}
	x.undecided = slices.DeleteFunc(x.undecided, func(p *part) bool {
		t := o.applied.TopicByID(p.topicID)
		if t == nil || t.Deleting || !t.Partition(p.tp.Partition).CountsOn(self) {
			return true
		}
		cp := t.Partition(p.tp.Partition)
		if dir := cp.Directory(self); !dir.Reserved() && dir != catalog.UUID(x.dir.ID()) {
			return true
		}
		intact := func(broker int32) bool { return !o.applied.Forgetful(t, cp, broker) }
		if slices.ContainsFunc(cp.ISR, intact) || slices.ContainsFunc(cp.ELR, intact) {
			return false // the controller has yet to remove this replica
		}
		x.kept = append(x.kept, t.Name)
		return true
	})
	return len(x.undecided) == 0
}

func (x *journalLoss) report(to *reports, loss *seglog.JournalLoss) {
	if len(x.kept) > 0 {
		to.observer.Log.Error("records may be lost: the commit journal was corrupt, and no other in-sync replica could take over",
			"directory", x.dir.Path(), "topics", plural.List(slices.Compact(x.kept)))
		return
	}
	to.ended(seglog.TopicPartition{}, loss.Corruption(), logrepair.Outcome{
		State: damage.Repaired, Detail: "the directory's replicas have left the ISR, and copy any missing records from the other replicas",
	})
}

// journalReports returns a report for each directory that has a loss.
func journalReports(dirs []*seglog.Dir) (all []damage.Report) {
	for _, dir := range dirs {
		loss := dir.Journal.Loss()
		if loss == nil {
			continue
		}
		out := logrepair.Outcome{State: damage.Waiting, Detail: "partitions in this log directory may lack their latest records, " +
			"so they do not become leader while another in-sync replica exists"}
		if loss.Settled {
			out = logrepair.Outcome{State: damage.Lost, Detail: lostTopics(loss.Topics, dir.Path())}
		}
		all = append(all, reportOf(seglog.TopicPartition{}, loss.Corruption(), out))
	}
	return all
}

// lostTopics describes a settled loss in a log directory. The administrator must accept the loss for
// each topic, so a shortened list says where to find the other names.
func lostTopics(topics []string, dir string) string {
	list := plural.List(topics)
	if list != strings.Join(topics, ", ") {
		list += " (" + dir + "/" + journal.Name + "lost lists them all)"
	}
	return "no other in-sync replica could take over, so the latest records of these topics may be lost: " + list +
		". Run `cairn scrub --accept-loss TOPIC` for each of them to clear this report"
}

// AcceptJournalLoss removes a topic from the reports of corrupt commit journals, and returns what
// was accepted. It blocks on disk I/O, and may be called from any goroutine.
func (t *Topics) AcceptJournalLoss(topic string) (accepted []damage.Report) {
	for _, dir := range t.reports.dirs {
		// After an error, the loss stays in the reports.
		if loss := dir.Journal.Loss(); loss != nil && slices.Contains(loss.Topics, topic) && dir.Journal.AcceptLoss(topic) == nil {
			out := logrepair.Outcome{State: damage.Lost, Detail: "the latest records of topic " + topic + " may be lost"}
			accepted = append(accepted, reportOf(seglog.TopicPartition{}, loss.Corruption(), out))
		}
	}
	return accepted
}
