package coordinator

import (
	"slices"
	"time"

	"cairn/engine/broker/txn"
	"cairn/engine/kafka/batch"
)

// scanner schedules the scans of __transaction_state that read back transactional ids that were
// evicted from memory. A scan runs on a separate goroutine. Only one runs at a time, and each is
// followed by a pause as long as the scan took, so that requests for unknown ids cannot keep the
// disk busy.
type scanner struct {
	running bool
	after   time.Duration // the earliest time at which the next scan may start
	last    int32         // the partition of the last scan; partitions are scanned round-robin
}

type (
	txnOwner = owner[txn.Request, txn.Response]
	txnPart  = part[txn.Request, txn.Response]
)

// scanShard lets a txn.Scan, which searches the log for evicted transactional ids, reuse the code
// that loads a partition. That code takes a shard interface but calls only its replay and
// endTransaction methods, so the embedded interface is left nil.
type scanShard struct {
	shard[txn.Request, txn.Response]
	scan *txn.Scan
}

func (l scanShard) replay(offset, _ int64, r *batch.Record) error {
	l.scan.Replay(offset, r.Key, r.Value)
	return nil
}

func (scanShard) endTransaction(int64, bool) {}

// startScan starts a log scan for the next partition in which transactional ids that were evicted
// from memory must be read back or expired. It does nothing while another scan is running, or
// during the pause after a scan.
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
		if scan := p.shard.(*transactions).BeginScan(); scan != nil {
			s.running, s.last = true, p.id
			k.runScan(o, p, scan)
			return
		}
	}
}

func (k *txnKind) runScan(o *txnOwner, p *txnPart, scan *txn.Scan) {
	t := p.shard.(*transactions)
	l := &load[txn.Request, txn.Response]{
		partition: p.id, incarnation: p.incarnation, log: p.log, epoch: p.epoch, bytes: o.limits.LoadBytes,
		openMax: o.limits.OpenBatchBytesMax, began: k.now.Mono, shard: scanShard{scan: scan},
	}
	t.stopScan = func() { l.stop.Store(true) }
	end := func() {
		k.scanner.running, k.scanner.after = false, k.now.Mono+(k.now.Mono-l.began)
		t.stopScan = nil
		switch {
		case p.incarnation != l.incarnation: // the partition was unloaded, which has already failed its requests
		case l.err != nil:
			o.suspend(p, l.err, "cannot read evicted transactional ids")
		default:
			k.restored.Add(t.EndScan(txnTime(k.now), scan))
		}
	}
	o.runtime.Spawn("scan transactions", l.run, func() { o.inbox.Post(txnMessage{what: msgDo, do: end}) })
}
