package notify

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"cairn/engine/base/plural"
	"cairn/engine/control/doctor"
	"cairn/engine/services/notify/alert"
	"cairn/engine/services/notify/target"
	"cairn/platform/observe"
)

const (
	// Messages to a notification target fail. Its events wait, and its pings stop. This is a note
	// for the first two attempts. Grade: note or bad.
	codeFailing doctor.Code = "notification-failing"
	// The ping of a notification target fails. This is a note for the first two attempts. Grade:
	// note or bad.
	codePingFailing doctor.Code = "notification-ping-failing"
	// A notification target refuses some events, even when they are sent without their text. Those
	// events are retried, while the other events are sent. Grade: bad.
	codeRefused doctor.Code = "notification-refused"
	// A notification target was restored from a backup, and gets no messages or pings until
	// `cairn notify resume`. It is bad after a day. Grade: note or bad.
	codePaused doctor.Code = "notification-restored"
	// A notification target ignores a code that no finding has, probably because it is misspelt.
	// Grade: note.
	codeUnknownCode doctor.Code = "notification-code-unknown"
	// The node cannot use a notification target, usually because a newer release has defined it.
	// Grade: bad.
	codeInvalid doctor.Code = "notification-invalid"
	// The node cannot save which notifications were sent, so a restart may repeat them. Grade:
	// note.
	codeUnsaved doctor.Code = "notification-state-unsaved"
	// A node's diagnosis does not finish, usually because a disk hangs. Only notifications have
	// this code. Grade: bad.
	codeDiagnosisBlocked doctor.Code = "diagnosis-blocked"
)

// observation returns this node's latest diagnosis.
func (n *node) observation() alert.Observation {
	switch d, blocked := n.env.Diagnoses.Latest(); {
	case blocked:
		return alert.Observation{Node: n.id, Problems: []alert.Problem{{Finding: doctor.Finding{
			Grade: doctor.Bad, Code: codeDiagnosisBlocked, Subject: fmt.Sprint("node/", n.id),
			Text: fmt.Sprintf("node %d cannot finish its diagnosis: check its disks and the kernel log", n.id),
		}}}}
	case d.Facts != nil:
		return alert.Observe(d.Facts, d.Findings)
	}
	return alert.Observation{Node: n.id}
}

func (s *notifier) findings() (list []doctor.Finding) {
	add := func(bad bool, code doctor.Code, subject, format string, args ...any) {
		grade := doctor.Note
		if bad {
			grade = doctor.Bad
		}
		list = append(list, doctor.Finding{Grade: grade, Code: code, Subject: subject, Text: fmt.Sprintf(format, args...)})
	}
	workers, invalid := s.current()
	for _, w := range workers {
		const text = "%s to the notification target %s fail, and are retried: %s; `cairn notify test %[2]s` tries now"
		name, f := w.target.Name, w.failures()
		if w.paused {
			list = append(list, doctor.Finding{
				Grade: doctor.Note, Code: codePaused, Subject: target.Subject(name), BadAfter: doctor.Deliberate,
				Text: fmt.Sprintf("the notification target %s was restored from a backup, and gets no messages or pings: "+
					"make sure that the original site no longer runs, then run `cairn notify resume %[1]s`", name),
			})
		}
		if f.Messages.Count > 0 {
			add(f.Messages.lasting(), codeFailing, target.Subject(name), text, "messages", name, f.Messages.Cause)
		}
		if f.Pings.Count > 0 {
			add(f.Pings.lasting(), codePingFailing, target.Subject(name)+"/ping", text, "pings", name, f.Pings.Cause)
		}
		if r := w.messages.rejection.Load(); r != nil {
			add(true, codeRefused, target.Subject(name)+"/refused",
				"the notification target %s refuses %s, such as one with the code %s: %s; `cairn doctor` lists the open findings",
				name, plural.Count(len(r.events), "event"), r.events[0].Code, r.cause)
		}
		if unknown := w.target.UnknownCodes(); unknown != "" {
			add(false, codeUnknownCode, target.Subject(name)+"/ignore",
				"the setting ignore of the notification target %s has a mistake: %s; correct it in the site file, or with `cairn notify add %[1]s --replace`", name, unknown)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(invalid)) {
		add(true, codeInvalid, target.Subject(name),
			"this node cannot use the notification target %s: %v; upgrade the node, or replace the target", name, invalid[name])
	}
	if err := s.node.books.failure(); err != nil && len(workers) > 0 {
		add(false, codeUnsaved, "", "this node cannot save which notifications were sent, so a restart may repeat them: %v", err)
	}
	return list
}

func (s *notifier) writeMetrics(out io.Writer) {
	workers, _ := s.current()
	for _, w := range workers {
		write := func(metric string, value int64, labels ...string) {
			series := observe.Series(metric, append([]string{"target", w.target.Name}, labels...)...)
			_, _ = fmt.Fprintf(out, "%s %d\n", series, value) // out is a buffer
		}
		requests := func(kind string, a attemptStatus) {
			write("cairn_notification_requests_total", a.succeeded+a.failed, "kind", kind)
			write("cairn_notification_failures_total", a.failed, "kind", kind)
		}
		write("cairn_notification_open_findings", int64(len(w.book().Open())))
		write("cairn_notification_unsent_events", int64(len(w.book().Unsent())))
		requests("message", w.messages.attempts.status())
		requests("ping", w.pings.status())
	}
}
