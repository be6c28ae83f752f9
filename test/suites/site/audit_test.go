//go:build site

package site

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/test/harness"
	"cairn/test/site/ledger"
)

// slowWait is the time after which the log says what a step waits for.
const slowWait = 12 * time.Second

// harmless are the codes of findings that describe the site's setup, or the machine that runs the test.
var harmless = []string{
	"topics-unflushed",
	"disk-slow", "flash-worn", "flash-write-rate", "memory-low", "nodes-slow", "temperature-high", "voltage-low",
}

// report is the response of the route /doctor.
type report struct{ Findings []ledger.Finding }

func (r report) problems() []ledger.Finding {
	return slices.DeleteFunc(r.Findings, func(f ledger.Finding) bool { return f.Grade == "ok" || slices.Contains(harmless, f.Code) })
}

// findings returns the problems that any node shows. All nodes must agree on the incidents.
func (s *site) findings() ([]ledger.Finding, error) {
	var all []ledger.Finding
	var agreed map[string]int
	for i, n := range s.Nodes {
		var r report
		if err := n.API("GET", "/doctor", nil, &r); err != nil {
			return nil, err
		}
		counts := map[string]int{}
		for _, f := range r.problems() {
			if f.Effect != "" {
				counts[f.Subject+" "+f.Code] += f.Records
			}
			if f.Effect == "" || i == 0 {
				all = append(all, f)
			}
		}
		if i > 0 && !maps.Equal(counts, agreed) {
			return nil, fmt.Errorf("node 1 shows the incidents %v, and node %d shows %v", agreed, n.ID, counts)
		}
		agreed = counts
	}
	return all, nil
}

// snapshot is the records of topics.
type snapshot map[string][]ledger.Entry

func (s *site) read(client *kgo.Client, prefix string, names ...string) (snapshot, error) {
	all, ctx := snapshot{}, harness.Context(s.t)
	for _, topic := range names {
		records, err := harness.Records(ctx, client, prefix+topic)
		if err == nil && topic == "avro" {
			err = decodeAvro(ctx, s.registryOf(client), records)
		}
		if err != nil {
			return nil, err
		}
		for _, r := range records {
			all[topic] = append(all[topic], entryOf(topic, string(r.Key), string(r.Value)))
		}
	}
	return all, nil
}

// without returns the entries that have no counterpart in others.
func without(entries, others []ledger.Entry) (rest []ledger.Entry) {
	counts := map[string]int{}
	for _, e := range others {
		counts[e.ID]++
	}
	for _, e := range entries {
		if counts[e.ID]--; counts[e.ID] < 0 {
			rest = append(rest, e)
		}
	}
	return rest
}

// common returns the entries that have a counterpart in others.
func common(entries, others []ledger.Entry) []ledger.Entry {
	return without(entries, without(entries, others))
}

// erase records that a fault has taken records from a topic. Its readers may have seen them.
func (s *site) erase(topic string, lost []ledger.Entry) {
	if f := s.feeds[topic]; f != nil {
		f.withdraw(lost)
	}
	for _, e := range lost {
		s.erased[topic] = append(s.erased[topic], ledger.Entry{ID: e.ID, Optional: true})
	}
}

// books reads both ends of each hop, and also returns the site's topics. It leaves out the findings.
func (s *site) books() (ledger.Books, snapshot, error) {
	hook := s.webhook.received()
	center, centerErr := s.read(s.remote, siteName+".", slices.Concat(s.outbound["cloud"], s.outbound["typed"])...)
	local, localErr := s.read(s.local, "", slices.Sorted(maps.Keys(s.topics))...)
	b := ledger.Books{Risks: slices.Clone(s.risks)}
	add := func(subject, topic string, in []ledger.Entry, out snapshot) {
		b.Hops = append(b.Hops, ledger.Hop{Subject: subject, Name: topic, In: in, Out: ledger.IDs(out[topic])})
	}
	for topic, subject := range map[string]string{
		"raw": "connector/plant", "logs": "connector/app", "syslog": "connector/syslog", "events": "topic/events", "fast": "topic/fast",
	} {
		add(subject, topic, s.feeds[topic].inputs(), local)
	}
	history := func(topic string) []ledger.Entry {
		if topic == "bulk" { // a full disk trims the topic, and the uplink must account for that
			return s.feeds[topic].inputs()
		}
		return slices.Concat(local[topic], s.erased[topic])
	}
	add("connector/clean", "clean", expectClean(local["raw"]), local)
	add("connector/copy", "copy", history("fast"), local)
	windows, late := expectWindows(local["clean"])
	add("connector/windows", "windows", slices.Concat(windows, late), local)
	if len(late) > 0 { // only a reading that an earlier hop has repeated can be late
		b.Risks = append(b.Risks, ledger.Risk{Subject: "connector/windows", Effect: ledger.DeadLettered, IDs: ledger.IDs(late), Records: len(late)})
	}
	if len(late) >= 5 { // the feeds may stop before enough other readings have followed them
		b.Risks = append(b.Risks, ledger.Risk{Subject: "connector/windows", Code: "dead-letter-share"})
	}
	for name, out := range map[string]snapshot{"cloud": center, "typed": center, "hook": hook} {
		for _, topic := range s.outbound[name] {
			add("connector/"+name, topic, history(topic), out)
		}
	}
	if v := s.services; v != nil {
		for topic, subject := range map[string]string{"mqtt": "connector/mqtt", "jobs": "topic/jobs", "avro": "topic/avro"} {
			add(subject, topic, s.feeds[topic].inputs(), local)
		}
		add("client/panel", "mqtt", history("mqtt"), v.panel.received())
		add("group/"+shareGroup, "jobs", history("jobs"), v.workers.finished())
	}
	return b, local, errors.Join(centerErr, localErr)
}

// audit stops the feeds, and waits until the site is healthy and the ledger has no violation.
func (s *site) audit() {
	s.t.Helper()
	s.stopFeeds()
	before := s.ledger.Tallies
	s.await("all replicas, the lock and the queue", func() error { return errors.Join(s.inSync(), s.lock.held(), s.queueDrained()) })
	s.await("the audit", func() error {
		b, local, err := s.books()
		if err != nil {
			return err
		}
		if b.Findings, err = s.findings(); err != nil {
			return err
		}
		if violations := s.ledger.Audit(b); len(violations) > 0 {
			return fmt.Errorf("%s\nall findings: %v", strings.Join(violations, "\n"), b.Findings)
		}
		s.audited = local
		return nil
	})
	for _, f := range s.feeds {
		f.audited = len(f.inputs())
	}
	for subject, tally := range s.ledger.Tallies {
		if fmt.Sprint(tally) != fmt.Sprint(before[subject]) {
			s.t.Logf("       %s: %+v", subject, tally)
		}
	}
}

// await is like harness.Eventually, but logs the cause of a long wait.
func (s *site) await(what string, check func() error) {
	s.t.Helper()
	slow := time.After(slowWait)
	harness.Eventually(s.t, what, func() error {
		err := check()
		if err == nil {
			return nil
		}
		select {
		case <-slow:
			s.t.Logf("       %s after %v: %.600v", what, slowWait, err)
		default:
		}
		return err
	})
}

// rebase starts the ledger's counts anew, for a site that is idle and has no findings.
func (s *site) rebase() {
	s.t.Helper()
	harness.Eventually(s.t, "the topics", func() error {
		b, _, err := s.books()
		s.ledger.Rebase(b)
		return err
	})
}

func (s *site) inSync() error {
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(harness.Context(s.t), s.local)
	if err != nil {
		return err
	}
	for _, topic := range metadata.Topics {
		for _, p := range topic.Partitions {
			if p.Leader < 0 || len(p.ISR) < nodeCount {
				return fmt.Errorf("%s-%d has the leader %d and the ISR %v", *topic.Topic, p.Partition, p.Leader, p.ISR)
			}
		}
	}
	return nil
}

// awaitFinding waits until the site shows a finding.
func (s *site) awaitFinding(subject, code string) {
	s.t.Helper()
	harness.Eventually(s.t, fmt.Sprintf("the finding %s of %s", code, subject), func() error { return s.shows(subject, code) })
}

func (s *site) shows(subject, code string) error {
	all, err := s.findings()
	if err == nil && !slices.ContainsFunc(all, func(f ledger.Finding) bool { return f.Code == code && strings.HasPrefix(f.Subject, subject) }) {
		err = fmt.Errorf("the findings are %v", all)
	}
	return err
}

// awaitRecords waits until the topics of the site hold the given records, and returns all that they hold.
func (s *site) awaitRecords(want snapshot) (all snapshot) {
	s.t.Helper()
	harness.Eventually(s.t, "records", func() (err error) {
		if all, err = s.read(s.local, "", slices.Collect(maps.Keys(want))...); err != nil {
			return err
		}
		for topic, in := range want {
			if missing := (ledger.Hop{In: in, Out: ledger.IDs(all[topic])}).Compare().Missing; len(missing) > 0 {
				return fmt.Errorf("%s lacks %d records, such as %q", topic, len(missing), missing[0])
			}
		}
		return nil
	})
	return all
}
