package seglog

import (
	"encoding/json"
	"errors"
	"slices"

	"cairn/engine/storage/journal"
	"cairn/platform/vfs"
)

// nameJournalLoss is the file that holds a JournalLoss until nothing more needs to be done about it.
const nameJournalLoss = journal.Name + "lost"

// JournalLoss describes corruption that has destroyed a commit of the journal before its replay. Any
// log of the directory may then lack its last acknowledged records. A log in which the loss has left
// a gap also fails to open with ErrCorrupt. A JournalLoss is immutable.
type JournalLoss struct {
	File     string `json:"file"`
	Position int64  `json:"position"`
	Cause    string `json:"cause"`
	// Settled is true once the controller has removed the directory's replicas from the ISRs, wherever
	// another replica could take their place. Until then, the replicas must not be trusted.
	Settled bool `json:"settled,omitempty"`
	// Topics lists the topics that continue with the directory's possibly incomplete logs, until an
	// administrator accepts the loss.
	Topics []string `json:"topics,omitempty"`
}

// Pending reports whether there is a loss, and it is not settled. The receiver may be nil.
func (l *JournalLoss) Pending() bool { return l != nil && !l.Settled }

// Corruption returns the corruption that caused the loss.
func (l *JournalLoss) Corruption() *CorruptionError {
	return &CorruptionError{l.File, l.Position, errors.New(l.Cause)}
}

// Loss returns the loss that this or an earlier start has found, or nil. It returns nil again once
// the loss is settled and accepted for all its topics.
func (j *Journal) Loss() *JournalLoss { return j.loss.Load() }

// SettleLoss durably marks the loss as settled, and adds topics to it. Errors: ErrFull, ErrFailed.
func (j *Journal) SettleLoss(topics []string) error {
	return j.changeLoss(func(l *JournalLoss) {
		l.Settled, l.Topics = true, slices.Compact(slices.Sorted(slices.Values(append(l.Topics, topics...))))
	})
}

// AcceptLoss durably removes a topic from the loss. Errors: ErrFull, ErrFailed.
func (j *Journal) AcceptLoss(topic string) error {
	return j.changeLoss(func(l *JournalLoss) {
		l.Topics = slices.DeleteFunc(l.Topics, func(t string) bool { return t == topic })
	})
}

// recordLoss makes a new loss durable. It must precede retiring the journal, which destroys the
// evidence.
func (j *Journal) recordLoss(x *journal.Damage) error {
	j.d.log.Error("the commit journal is corrupt: partitions may have lost their latest records", "cause", x)
	j.loss.CompareAndSwap(nil, &JournalLoss{})
	return j.changeLoss(func(l *JournalLoss) {
		l.File, l.Position, l.Cause, l.Settled = x.File, x.Position, x.Cause.Error(), false
	})
}

// changeLoss applies a change to a copy of the loss, if there is one, and stores the result.
func (j *Journal) changeLoss(change func(*JournalLoss)) error {
	d := j.d
	d.checkpointing.Lock()
	defer d.checkpointing.Unlock()
	old := j.loss.Load()
	if err := d.Failed(); err != nil || old == nil {
		return err
	}
	loss, name := new(*old), d.cfg.Path+"/"+nameJournalLoss
	loss.Topics = slices.Clone(loss.Topics)
	if change(loss); loss.Settled && len(loss.Topics) == 0 {
		loss = nil
	}
	err := d.retryWithBallast(func() error {
		if loss == nil {
			return ignoreMissing(d.fs.Remove(name))
		}
		b, _ := json.Marshal(loss) // cannot fail: the struct has only strings, numbers and booleans
		return writeFile(d.fs, name, withTrailer(append(b, '\n')))
	})
	if err == nil {
		err = syncDir(d.fs, d.cfg.Path)
	}
	if err == nil {
		j.loss.Store(loss)
	}
	return d.check("write "+nameJournalLoss, err)
}

// readLoss reads the loss that an earlier start has recorded. An unreadable file counts as a loss
// that is not settled.
func (j *Journal) readLoss() {
	name, loss := j.d.cfg.Path+"/"+nameJournalLoss, &JournalLoss{}
	b, state, err := readText(j.d.fs, name, checkpointSizeMax)
	if errors.Is(err, vfs.ErrNotExist) {
		return
	}
	if state != trailerIntact && state != trailerCorrected || json.Unmarshal(b[:len(b)-trailerSize], loss) != nil {
		loss = &JournalLoss{File: name, Cause: "the report of a corrupt commit journal is unreadable"}
	}
	j.loss.Store(loss)
}
