//go:build site

package site

import (
	"errors"
	"slices"

	"cairn/test/harness"
	"cairn/test/site/ledger"
)

// cutAttemptsMax bounds the power cuts that lose nothing, because a periodic flush came just before.
const cutAttemptsMax = 5

// mayHarm lets a fault harm these records, if a finding counts them.
func (s *site) mayHarm(connector string, effect ledger.Effect, code string, records []ledger.Entry) {
	s.risks = append(s.risks, ledger.Risk{Subject: "connector/" + connector, Effect: effect, Code: code, IDs: ledger.IDs(records), Records: len(records)})
}

// mayReport lets a connector report an incident, but excuses no difference.
func (s *site) mayReport(connector string, effect ledger.Effect, code string, records int) {
	s.risks = append(s.risks, ledger.Risk{Subject: "connector/" + connector, Effect: effect, Code: code, Records: records})
}

// interrupted records that connectors may have lost an acknowledgement since the last audit. The
// uplink, the transforms and the collectors must not be affected by that.
func (s *site) interrupted(names ...string) {
	readings := s.feeds["raw"].recent()
	if slices.Contains(names, "plant") {
		s.mayHarm("plant", ledger.Repeated, "mqtt-redelivered", readings)
	}
	if slices.Contains(names, "hook") {
		// For all that the sink knows, each request without a response has left a copy.
		requests := 1 + int(s.links["hook"].unanswered.Swap(0))
		s.mayReport("hook", ledger.Repeated, "delivery-repeated", requests*(len(readings)/windowSeconds+len(s.feeds["fast"].recent())))
	}
}

// mayRestart allows the note that stays for a minute after a task has failed and recovered, and the
// note about a follower that was behind when all nodes went down.
func (s *site) mayRestart() {
	for node := range s.Nodes {
		s.mayBlame(node, "replicas-returned-behind")
	}
	for _, name := range s.connectors {
		s.mayReport(name, "", "connector-restarted", 0)
	}
}

// whileDown runs do during an outage of a connector's link, or without one if the name is empty.
func (s *site) whileDown(name string, do func()) {
	s.t.Helper()
	if name == "" {
		do()
		return
	}
	s.links[name].fail(s.t)
	do()
	s.links[name].repair(s.t)
	s.interrupted(name)
}

// disturb injects a fault that can end any task, under load and during the step's outage.
func (s *site) disturb(st step, do func()) {
	s.t.Helper()
	s.underLoad(func() {
		s.whileDown(st.outage, do)
		s.interrupted(s.connectors...)
		s.mayRestart()
	})
}

// killOne kills a node, and starts it only after the others have taken over its work.
func (s *site) killOne(st step) {
	s.disturb(st, func() {
		s.Kill(s.Nodes[st.node])
		s.burst("fast", 1, s.feeds["fast"].send)
		s.awaitRecords(snapshot{"copy": s.feeds["fast"].recent()})
		s.awaitNotification(st.subject(), "node-unreachable")
		s.Start(s.Nodes[st.node])
	})
}

func (s *site) killAll(st step) {
	s.disturb(st, func() { s.Restart() })
	s.killWithUndelivered()
}

// killWithUndelivered kills all nodes while the uplink and the sink retry records that have never
// arrived. Unlike a lost acknowledgement, this exposes a position that is saved before delivery.
func (s *site) killWithUndelivered() {
	attempts := map[string]int32{}
	for _, name := range []string{"cloud", "hook"} {
		attempts[name] = s.links[name].unanswered.Load()
		_, drop := s.links[name].state()
		drop()
	}
	s.disturb(step{}, func() {
		for name, before := range attempts {
			harness.Until(s.t, "a failed delivery of "+name, func() bool { return s.links[name].unanswered.Load() > before })
		}
		s.Kill()
		for name := range attempts {
			s.links[name].repair(s.t)
		}
		s.Start()
	})
}

// cutOne cuts the power of one node. The other replicas keep even the unflushed records.
func (s *site) cutOne(st step) {
	s.syncDisks()
	s.disturb(st, func() {
		s.feeds["logs"].stop()
		s.CutPower(s.Nodes[st.node])
		s.withdrawLostLines()
		s.awaitNotification(st.subject(), "node-unreachable")
		s.Start(s.Nodes[st.node])
	})
}

// cutAll cuts the power of the site, so that the topic fast and the log file lose records that
// their readers have already seen.
func (s *site) cutAll(st step) {
	overtake := st.random.IntN(2) == 0
	for range cutAttemptsMax {
		var records, lines int
		s.syncDisks()
		s.disturb(st, func() { records, lines = s.cutAfterReading(overtake) })
		if s.t.Logf("       the power cut took %d records and %d lines", records, lines); records > 0 && lines > 0 {
			s.awaitNotification("connector/copy", "input-truncated")
			return
		}
	}
	s.t.Fatal("the power cuts do not lose unflushed data")
}

// cutAfterReading returns how much the power cut has taken. With overtake, the topic grows beyond
// its old end before its readers return.
func (s *site) cutAfterReading(overtake bool) (records, lines int) {
	fast, logs, readers := s.feeds["fast"], s.feeds["logs"], []string{"copy", "cloud", "hook"}
	fast.stop()
	logs.stop()
	unflushed := fast.recent()
	s.awaitRecords(snapshot{"copy": unflushed, "logs": logs.recent()})
	if overtake {
		s.manage("pause", readers...)
	}
	s.burst("logs", 3, logs.send)
	s.CutPower()
	lines = s.withdrawLostLines()
	s.Start()
	harness.Eventually(s.t, "all replicas", s.inSync)
	fast.send = s.newProducer("fast").numbers(0) // the application has lost its power too
	if overtake {
		s.burst("fast", len(unflushed)+5, fast.send)
		s.manage("resume", readers...)
	}
	s.burst("fast", 1, fast.send) // whatever has survived is visible before this record
	lost := without(unflushed, s.awaitRecords(snapshot{"fast": fast.recent()[len(unflushed):]})["fast"])
	s.erase("fast", lost)
	s.mayHarm("hook", ledger.Repeated, "delivery-repeated", s.webhook.survivors("fast", lost))
	for _, name := range readers {
		s.mayReport(name, ledger.Gap, "input-truncated", len(lost))
	}
	return len(lost), lines
}

// syncDisks makes all audited inputs durable, so that a power cut can take only later ones.
func (s *site) syncDisks() {
	for _, n := range s.Nodes {
		n.Disk.Sync()
	}
}

func (s *site) withdrawLostLines() int {
	logs, lines := s.feeds["logs"], s.log.lines(s.t)
	lost := without(logs.recent(), lines)
	logs.withdraw(lost)
	for file := range slices.Chunk(logs.inputs(), linesPerLogFile) {
		kept, cut := common(file, lines), len(common(file, lost))
		if cut == 0 {
			continue
		}
		s.mayReport("app", ledger.Gap, "file-truncated", cut)
		// A few first lines cannot be told from the banner of a new file, as docs/reference/log-sources.md says.
		if len(kept) <= 1 || 4*len(kept) < len(kept)+cut {
			s.mayReport("app", ledger.Gap, "file-lost", cut)
			s.mayHarm("app", ledger.Repeated, "file-read-again", kept)
		}
	}
	return len(lost)
}

// isolate takes all links down until the site reports its backlogs. The center loses its power too.
func (s *site) isolate(step) {
	setStallTimeout := func(timeout, linger string) { // the runtime adds a multiple of the second
		for name := range s.outbound {
			s.retry("connect", "update", name, "stall.timeout.ms="+timeout, "linger.ms="+linger)
		}
	}
	setStallTimeout("2s", "100")
	s.underLoad(func() {
		for _, l := range s.links {
			l.fail(s.t)
		}
		s.center.CutPower()
		s.center.Start()
		for name := range s.outbound {
			s.awaitFinding("connector/"+name, "connector-stalled")
		}
		s.awaitNotification("connector/", "connector-stalled")
		for name, l := range s.links {
			l.repair(s.t)
			s.interrupted(name)
		}
	})
	setStallTimeout("", "")
}

// fillDisks fills all disks while the uplink is down, until the nodes delete unsent records and
// refuse writes.
func (s *site) fillDisks(st step) {
	bulk, large := s.feeds["bulk"], s.newProducer("bulk").numbers(256<<10)
	kept := false
	s.underLoad(func() {
		var stored snapshot
		s.whileDown("cloud", func() {
			s.burst("bulk", 8+st.random.IntN(8), large)
			stored = s.awaitRecords(snapshot{"bulk": bulk.recent()})
			unsent := stored["bulk"]
			harness.Eventually(s.t, "the effects of full disks", func() error {
				for _, n := range s.Nodes {
					n.Disk.Fill()
				}
				if bulk.sendWith(large) == nil {
					return errors.New("the site still accepts records")
				}
				left, err := s.read(s.local, "", "bulk")
				if err == nil && len(without(unsent, left["bulk"])) == 0 {
					err = errors.New("the site has deleted no records")
				}
				return err
			})
			s.awaitNotification("node/", "disk-space-low")
			for _, n := range s.Nodes {
				n.Disk.Free()
			}
			s.mayHarm("cloud", ledger.Dropped, "input-deleted", bulk.recent())
			// Backups cannot save their state on full disks, so the next one may be late.
			s.mayReport("usb", ledger.Gap, "backup-missed-records", len(bulk.inputs()))
			s.risks = append(s.risks, ledger.Risk{Subject: "cluster", Code: "mqtt-limit"}) // the meters retry refused messages
		})
		s.advance()
		// If a replica had not trimmed its log when the space returned, the records are back.
		harness.Eventually(s.t, "a finding that matches the remaining records", func() error {
			left, err := s.read(s.local, "", "bulk")
			kept = len(without(stored["bulk"], left["bulk"])) == 0
			if kept {
				return errors.Join(err, s.shows("node/", "replica-trimmed"))
			}
			return errors.Join(err, s.shows("node/", "records-deleted-early"))
		})
		for node := range s.Nodes {
			s.mayBlame(node, "replica-trimmed")
			s.risks = append(s.risks, ledger.Risk{Subject: step{node: node}.subject(), Effect: ledger.Dropped, Code: "records-deleted-early", Records: len(bulk.inputs())})
		}
		s.interrupted(s.connectors...) // the quorum can fail too while the disks are full
		s.mayRestart()
	})
	if !kept {
		s.awaitNotification("connector/cloud", "input-deleted")
	}
}
