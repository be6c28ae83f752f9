package reporter

import (
	"context"
	"fmt"
	"io"
	"time"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/control/doctor"
	"cairn/engine/services/fleet/link"
)

const (
	// This site's reports do not reach the centre. It is bad once three reports are missing and
	// `tolerated.silence` has passed. Grade: note or bad.
	codeReportsFailing doctor.Code = "fleet-reports-failing"
	// The site's link to its centre was restored from a backup. The site sends no reports, and gets no
	// orders, until `cairn fleet resume`. It is bad after a day. Grade: note or bad.
	codeReportsPaused doctor.Code = "fleet-link-restored"
	// Passed: the centre has accepted this site's last report. Grade: ok.
	codeReportsSent doctor.Code = "fleet-reports-sent"
)

// centreIDQuery asks the node that reports for the result of CentreID.
const centreIDQuery = "fleet.centre-id"

// CentreID returns the centre's cluster ID as of the site's last report, or "" if that is unknown.
// It sends nothing to the centre. Connectors find it among the offers, as a task.Centre.
func (r *Reporter) CentreID(ctx context.Context) (id string) {
	if r.session.Load() == nil {
		return ""
	}
	ensemble := r.env.Ensemble.Status()
	if roleOf(&ensemble) != follower || ensemble.Leader == 0 {
		return *r.centreID.Load()
	}
	ctx, cancel := context.WithTimeout(ctx, link.StatusTimeout)
	defer cancel()
	_ = r.env.Host.Query(ctx, int32(ensemble.Leader), centreIDQuery, struct{}{}, &id) // the ID is then unknown
	return id
}

// Link returns the masked settings, and the status of the node that reports. It needs no quorum.
func (r *Reporter) Link(ctx context.Context) api.FleetLink {
	s := r.session.Load()
	if s == nil {
		return api.FleetLink{Settings: map[string]string{}}
	}
	return api.FleetLink{Settings: link.Type().Masked(s.values), Status: r.status(ctx, s), Paused: s.paused}
}

func (r *Reporter) status(ctx context.Context, s *session) (status *api.FleetLinkStatus) {
	ensemble := r.env.Ensemble.Status()
	if roleOf(&ensemble) != follower || ensemble.Leader == 0 {
		return r.localStatus(s.zxid)
	}
	ctx, cancel := context.WithTimeout(ctx, link.StatusTimeout)
	defer cancel()
	if err := r.env.Host.Query(ctx, int32(ensemble.Leader), link.StatusQuery, s.zxid, &status); err != nil {
		return &api.FleetLinkStatus{Node: int32(ensemble.Leader), Error: fmt.Sprintf("node %d must report, and its status is unknown: %v", ensemble.Leader, err)}
	}
	return status
}

// localStatus returns nil unless this node has tried the settings of that zxid.
func (r *Reporter) localStatus(zxid int64) *api.FleetLinkStatus {
	s := r.session.Load()
	if s == nil || s.zxid != zxid {
		return nil
	}
	o := s.outcome.Load()
	if o == nil {
		return nil
	}
	status := &api.FleetLinkStatus{Node: r.node, SentMs: o.sentMs, Error: o.failure}
	if o.failure != "" {
		status.FailingSeconds = api.Int64((r.env.Clock.Now().Mono - o.failingSince) / time.Second)
	}
	return status
}

// Findings implements service.Service.Findings.
func (r *Reporter) Findings() []doctor.Finding {
	s := r.session.Load()
	if s == nil {
		return nil
	}
	return append(r.linkFindings(s), r.orders.Findings()...)
}

func (r *Reporter) linkFindings(s *session) []doctor.Finding {
	if s.paused {
		return []doctor.Finding{{
			Grade: doctor.Note, Code: codeReportsPaused, Subject: "cluster", BadAfter: doctor.Deliberate,
			Text: "this site was restored from a backup, and does not report to its centre: make sure that the original no longer runs, then run `cairn fleet resume`",
		}}
	}
	status := r.status(context.Background(), s)
	switch {
	case status == nil:
		return nil
	case status.Error == "":
		return []doctor.Finding{{Grade: doctor.Fine, Code: codeReportsSent, Subject: "cluster", Text: "this site's reports reach the centre"}}
	}
	grade, failing := doctor.Note, time.Duration(status.FailingSeconds)*time.Second
	if config, err := s.config(); err != nil || failing >= max((fleet.MissedMax-1)*config.Duration("interval"), config.Duration(fleet.SilenceSetting)) {
		grade = doctor.Bad
	}
	return []doctor.Finding{{
		Grade: grade, Code: codeReportsFailing, Subject: "cluster", Text: fmt.Sprintf("reports to the centre have been failing for %v: %s", failing, status.Error),
	}}
}

// WriteMetrics implements service.Service.Metrics.
func (r *Reporter) WriteMetrics(w io.Writer) {
	if r.session.Load() == nil {
		return
	}
	write := func(name string, value int64) { _, _ = fmt.Fprintln(w, name, value) } // w is a buffer
	write("cairn_fleet_reports_total", r.sent.Load())
	write("cairn_fleet_report_failures_total", r.failed.Load())
	write("cairn_fleet_network_bytes_total", r.networkBytes.Load())
}
