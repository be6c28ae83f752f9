package coordinator

import (
	"slices"
	"time"

	"cairn/engine/broker/batch"
	"cairn/engine/broker/txn"
)

// scanner reads evicted transactional ids back from the log, off the owner. It runs one scan at a
// time, and pauses after each for as long as it took, so that requests for unknown ids cannot keep
// the disk busy.
type scanner struct {
	running bool
	after   time.Duration // the end of the pause
	last    int32         // the partition of the last scan; partitions take turns
}

type (
	txnOwner = owner[txn.Request, txn.Answer]
	txnPart  = part[txn.Request, txn.Answer]
)

// scanLedger feeds a load's records to a scan. A load calls no other method of its ledger.
type scanLedger struct {
	ledger[txn.Request, txn.Answer]
	scan *txn.Scan
}

func (l scanLedger) replay(offset, _ int64, r *batch.Record) error {
	l.scan.Replay(offset, r.Key, r.Value)
	return nil
}

func (scanLedger) endTransaction(int64, bool) {}

// startScan starts the next scan that is due, if the scanner is free.
func (k *txnKind) startScan(o *txnOwner) {
	s := &k.scanner
	if s.running || k.now.Mono < s.after {
		return
	}
	first := max(slices.IndexFunc(o.parts, func(p *txnPart) bool { return p.id > s.last }), 0)
	for i := range o.parts {
		p := o.parts[(first+i)%len(o.parts)]
		if p.phase != active {
			continue
		}
		if scan := p.ledger.(*transactions).BeginScan(); scan != nil {
			s.running, s.last = true, p.id
			k.runScan(o, p, scan)
			return
		}
	}
}

func (k *txnKind) runScan(o *txnOwner, p *txnPart, scan *txn.Scan) {
	t := p.ledger.(*transactions)
	l := &load[txn.Request, txn.Answer]{
		partition: p.id, life: p.life, log: p.log, epoch: p.epoch, bytes: o.limits.LoadBytes,
		openMax: o.limits.OpenBatchBytesMax, began: k.now.Mono, ledger: scanLedger{scan: scan},
	}
	t.stopScan = func() { l.stop.Store(true) }
	end := func() {
		k.scanner.running, k.scanner.after = false, k.now.Mono+(k.now.Mono-l.began)
		t.stopScan = nil
		switch {
		case p.life != l.life: // the partition was unloaded, and its requests were answered
		case l.err != nil:
			o.suspend(p, l.err, "cannot read evicted transactional ids")
		default:
			k.restored.Add(t.EndScan(txnTime(k.now), scan))
		}
	}
	o.runtime.Spawn("scan transactions", l.run, func() { o.box.Post(txnMessage{what: msgDo, do: end}) })
}
