package uplink

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/base/backoff"
	"cairn/engine/base/plural"
	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/servicekit/remotekafka"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/uplink/translate"
	"cairn/engine/storage/hold"
)

const (
	// The backlog is sampled often while there is one, and otherwise only for the free space.
	sampleBusy, sampleIdle = 2 * time.Second, time.Minute
	findingsMax            = 20
	// failuresShown is the number of failures in a row after which a stream has a finding.
	failuresShown = 3
	// eventShown is how long an event is a finding.
	eventShown = 7 * 24 * time.Hour
	// diskWarning is how little time on the disk makes an outage a problem.
	diskWarning = 24 * time.Hour
)

// details is the status of a link, as docs/reference/uplink.md describes it.
type details struct {
	Connected     bool   `json:"connected"`
	Error         string `json:"error,omitempty"`
	RemoteCluster string `json:"remote_cluster_id,omitempty"`
	Guarantee     string `json:"guarantee"`
	Compression   string `json:"compression"`

	BacklogRecords int64  `json:"backlog_records"`
	BacklogBytes   int64  `json:"backlog_bytes"`
	DrainSeconds   *int64 `json:"drain_seconds"`
	DiskSeconds    *int64 `json:"disk_seconds"`

	Sent          int64 `json:"sent_records"`
	Refilled      int64 `json:"refilled_records"`
	Skipped       int64 `json:"skipped_records"`
	Restamped     int64 `json:"restamped_records"`
	Dead          int64 `json:"dead_letter_records"`
	PossiblyTwice int64 `json:"possibly_twice_records"`
	Lost          int64 `json:"lost_records"`
	LostExact     bool  `json:"lost_exact"`
	MonthBytes    int64 `json:"month_bytes"`

	RegistryCopied bool `json:"registry_copied,omitempty"`

	Events []event `json:"events,omitempty"`
}

// view is what the task has last published.
type view struct {
	details
	findings []task.Finding
	// caughtUp means that the task has just seen the end of every partition, and has nothing to send.
	caughtUp  bool
	exhausted bool
	downSince time.Time
	linkBad   bool
	passed    int64
	offsets   int64
	rate      float64
}

// status joins the task's view with the backlog, which the brokers know even while the task is blocked.
type status struct {
	env  *task.Env
	wake chan struct{}

	mu   sync.Mutex // protects the fields below; nothing blocks while it is held
	view view
	// keptBytes is tally.passed at the positions that the hold has. keptCount counts their changes.
	keptBytes int64
	keptCount int
	backlog   hold.Backlog
	sampled   bool
	// lostThen is the task's count of lost records when the backlog was sampled.
	lostThen int64
	inflow   trend
}

func newStatus(env *task.Env) *status {
	return &status{env: env, wake: make(chan struct{}, 1), backlog: hold.Backlog{AvailableBytes: -1}}
}

func (st *status) kept(passed int64) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.keptBytes, st.keptCount = passed, st.keptCount+1
}

// publish makes the task's condition visible to the status.
func (r *runner) publish() {
	v := view{
		details: details{
			Connected: r.link.up, RemoteCluster: r.RemoteCluster, Guarantee: "exactly-once", Compression: r.builder.codec.String(),
			Sent: r.Sent, Refilled: r.Refilled, Skipped: r.Skipped, Restamped: r.Restamped, Dead: r.Dead, PossiblyTwice: r.sender.PossiblyTwice,
			Lost: r.Lost, LostExact: !r.Inexact, MonthBytes: r.Usage.Bytes, Events: r.events, RegistryCopied: r.hasCopiedRegistry(),
		},
		findings: r.findings(), caughtUp: r.link.up && r.Started, exhausted: r.allowance() == 0,
		passed: r.tally.passed, offsets: r.tally.offsets, rate: r.tally.rate,
	}
	if !r.target.Idempotent {
		v.Guarantee = "at-least-once"
	}
	if r.link.err != nil {
		v.Error, v.downSince, v.linkBad = r.link.err.Error(), r.link.since, needsOperator(r.link.err)
	}
	for _, s := range r.streams {
		if s.topic.meta != nil && s.At.Offset >= 0 {
			v.BacklogRecords += max(s.Latest-s.At.Offset, 0)
		}
		v.caughtUp = v.caughtUp && s.flight == nil && !s.unaligned() && (s.topic.meta == nil || s.readable())
	}
	if v.caughtUp = v.caughtUp && v.BacklogRecords == 0 && !v.exhausted; v.offsets > 0 {
		v.BacklogBytes = int64(float64(v.BacklogRecords) * float64(v.passed) / float64(v.offsets))
	}
	st := r.status
	st.mu.Lock()
	st.view = v
	st.measure()
	st.mu.Unlock()
	if !v.caughtUp {
		select {
		case st.wake <- struct{}{}:
		default:
		}
	}
}

// sample follows the backlog until the context ends.
func (st *status) sample(ctx context.Context) {
	for st.env.Holder != nil {
		st.mu.Lock()
		keptBytes, keptCount, lost := st.keptBytes, st.keptCount, st.view.Lost
		st.mu.Unlock()
		backlog, err := st.env.Holder.Backlog(ctx)
		st.mu.Lock()
		if err == nil {
			st.backlog, st.sampled, st.lostThen = backlog, true, lost
			if keptCount == st.keptCount && !backlog.Partial && backlog.Lost == 0 {
				st.inflow.observe(time.Now(), keptBytes+backlog.Bytes)
			}
		}
		busy := !st.view.caughtUp
		st.measure()
		st.mu.Unlock()
		if !backoff.Sleep(ctx, sampleBusy) {
			return
		}
		if !busy {
			select {
			case <-ctx.Done():
				return
			case <-st.wake:
			case <-time.After(sampleIdle):
			}
		}
	}
}

// measure returns the details with the backlog and the forecasts, and sets the gauges. The caller
// holds the mutex.
func (st *status) measure() details {
	v, inflow := &st.view, st.inflow.perSecond()
	d := v.details
	if st.env.Holder == nil {
		st.inflow.observe(time.Now(), v.passed+v.BacklogBytes)
	}
	if st.sampled && !v.caughtUp {
		d.BacklogRecords, d.BacklogBytes = max(st.backlog.Offsets, 0), st.backlog.Bytes
		if st.lostThen == v.Lost {
			d.Lost += st.backlog.Lost
		}
		if d.BacklogRecords == 0 && st.backlog.Lost == 0 && v.Connected { // the sample is older than the records
			d.BacklogRecords, d.BacklogBytes = v.BacklogRecords, v.BacklogBytes
		}
	}
	d.DrainSeconds, d.DiskSeconds = secondsFor(d.BacklogBytes, v.rate-inflow), secondsFor(st.backlog.AvailableBytes, inflow)
	if d.BacklogRecords == 0 {
		d.DrainSeconds = new(int64(0))
	}
	st.env.Meters.BacklogRecords.Store(d.BacklogRecords)
	st.env.Meters.BacklogBytes.Store(d.BacklogBytes)
	return d
}

func (st *status) report() task.Report {
	st.mu.Lock()
	d, v := st.measure(), st.view
	st.mu.Unlock()
	parts, findings := []string{"connected"}, []task.Finding(nil)
	disk := ""
	if d.DiskSeconds != nil {
		disk = "the disk lasts " + roughly(*d.DiskSeconds) + " without the link"
	}
	urgent := d.DiskSeconds != nil && *d.DiskSeconds < int64(diskWarning/time.Second)
	switch {
	case v.exhausted:
		parts[0] = "the month's limit is reached"
		findings = append(findings, task.Finding{Code: codeMonthLimit, Bad: true, Text: fmt.Sprintf("the connector has carried %d bytes this month, and waits for the next month; raise max.bytes.per.month to continue", d.MonthBytes)})
	case d.Error != "":
		parts[0] = "disconnected for " + roughly(int64(time.Since(v.downSince)/time.Second))
		findings = append(findings, task.Finding{Code: codeDown, Bad: v.linkBad || d.RemoteCluster == "", BadAfter: doctor.Transient, Text: "the link is down: " + d.Error})
	case !d.Connected:
		parts[0] = "connecting"
	}
	if urgent && (v.exhausted || d.Error != "") {
		findings = append(findings, task.Finding{Code: codeDiskFilling, Bad: true, Text: disk + "; then writes are refused, or unsent records deleted with cairn.full=trim"})
	}
	if unseen := d.Lost - v.Lost; unseen > 0 {
		findings = append(findings, task.Finding{Code: codeBacklogDeleted, Bad: true, Text: plural.Count(unseen, "unsent record") + " had to be deleted; restore the link, and add disk space if the disk is full"})
	}
	switch backlog := plural.Count(d.BacklogRecords, "record") + " to send"; {
	case d.BacklogRecords == 0:
		parts = append(parts, "nothing to send")
	case d.DrainSeconds != nil:
		parts = append(parts, backlog+", which takes "+roughly(*d.DrainSeconds))
	default:
		parts = append(parts, backlog)
	}
	if disk != "" {
		parts = append(parts, disk)
	}
	if d.Lost > 0 {
		parts = append(parts, fmt.Sprintf("%d lost", d.Lost))
	}
	return task.Report{Summary: strings.Join(parts, "; "), Details: d, Findings: append(findings, v.findings...)}
}

// findings returns the problems that the task knows of, except those of the link as a whole.
func (r *runner) findings() []task.Finding {
	list := slices.Concat(r.notes, r.schemas.findings)
	if !r.link.undiscovered.Lasts() {
		list = slices.DeleteFunc(list, mayPass)
	}
	add := func(code task.Code, subject string, bad bool, format string, args ...any) {
		list = append(list, task.Finding{Code: code, Subject: subject, Bad: bad, Text: fmt.Sprintf(format, args...)})
	}
	var shown *topic
	for _, s := range r.streams {
		if s.err != nil && (s.waiting() || s.hasWork()) && s.keepsFailing() && s.topic != shown && r.link.err == nil && len(list) < findingsMax {
			code := codeTopicWaiting
			if kafkaclient.Is(s.err, errOwnSchemas, errTargetSchemas, errLostVersion) {
				code = codeMirrorRefused
			} else if errors.Is(s.err, errSchemaID) {
				code = codeSchemaIDs
				list = slices.DeleteFunc(list, func(f task.Finding) bool { return f.Code == code && f.Subject == "topic/"+s.topic.name })
			}
			add(code, "topic/"+s.topic.name, needsOperator(s.err) || s.failures > 10, "topic %s waits: %v", s.topic.name, s.err)
			shown = s.topic
		}
	}
	for _, e := range r.events {
		if (e.Code == "" || !e.Bad) && r.env.Clock.Now().Wall.Sub(e.Time).Abs() < eventShown {
			subject := fmt.Sprintf("event/%d-%08x", e.Time.Unix(), crc32.ChecksumIEEE([]byte(e.Text)))
			add(cmp.Or(e.Code, codeChanged), subject, e.Bad, "%s: %s", e.Time.Format(time.RFC3339), e.Text)
		}
	}
	if !r.target.Idempotent {
		add(codeAtLeastOnce, "", false, "delivery is at least once, because the target has no idempotent producers or enable.idempotence is false")
	}
	if time.Since(r.tally.restampedAt) < 24*time.Hour {
		add(codeRestamped, "", false, "%s got a new timestamp, because the target would have refused or expired the original, which is in the header %s; check the clocks",
			plural.Count(r.Restamped, "record"), timestampHeader)
	}
	return list
}

// mayPass reports whether a finding of the discovery has a cause that a retry may cure.
func mayPass(f task.Finding) bool { return f.Code == codeTopicNotCopied && !f.Bad }

// keepsFailing tells a fault from a change of leader, which also fails a few attempts in a row.
func (s *stream) keepsFailing() bool {
	return s.failures >= failuresShown && (needsOperator(s.err) || s.failing.Lasts())
}

func sourceFinding(topic string, err error) task.Finding {
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return task.Finding{Code: codeTopicMissing, Subject: "topic/" + topic, BadAfter: doctor.Deliberate, Text: fmt.Sprintf("source topic %s does not exist yet", topic)}
	}
	return task.Finding{Code: codeTopicNotCopied, Subject: "topic/" + topic, Bad: !kerr.IsRetriable(err), BadAfter: doctor.Transient, Text: fmt.Sprintf("source topic %s is not copied: %v", topic, err)}
}

// needsOperator reports whether waiting is unlikely to end an error.
func needsOperator(err error) bool {
	_, certificate := errors.AsType[*tls.CertificateVerificationError](err)
	code, refused := errors.AsType[*kerr.Error](err)
	return certificate || refused && !code.Retriable || kafkaclient.Is(err, errOwnTopic, errOwnSchemas, errTargetSchemas, errLostVersion, errAudited, errSchemaID, errWouldExpire, translate.ErrRefused, remotekafka.ErrTokenRefused, kafkaclient.ErrUnsupported, kafkaclient.ErrUnreadable)
}

// roughly formats a number of seconds for people.
func roughly(seconds int64) string {
	switch {
	case seconds < 120:
		return fmt.Sprintf("%d s", seconds)
	case seconds < 2*3600:
		return fmt.Sprintf("%d min", seconds/60)
	case seconds < 2*86400:
		return fmt.Sprintf("%d h", seconds/3600)
	}
	return fmt.Sprintf("%d days", seconds/86400)
}
