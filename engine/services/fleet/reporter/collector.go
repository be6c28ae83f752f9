package reporter

import (
	"context"
	"fmt"
	"slices"
	"time"

	"cairn/engine/api"
	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/diagnoses"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/remotekafka"
	"cairn/engine/servicekit/service"
)

const collectTimeout = 10 * time.Second

const (
	// A node is online, but its findings are missing from the site's report. This is a note if the
	// node restarts. Only fleet reports have this code. Grade: note or bad.
	codeNodeOmitted doctor.Code = "fleet-node-omitted"
)

// collect returns a report without the fields that describe its sender. It omits what it cannot learn
// in time; the findings then name the cause.
func collect(ctx context.Context, env *service.Env, link map[string]string) api.FleetReport {
	own := env.Diagnoses.Diagnose()
	ctx, cancel := context.WithTimeout(ctx, collectTimeout)
	defer cancel()
	report := api.FleetReport{ClusterID: env.KafkaClusterID(), Nodes: int32(len(own.Facts.Cluster.Members))}
	trust, complete := remotekafka.TrustOf(link)
	report.Trust = []api.FleetTrust{trust}
	report.TrustPartial = true // without the connectors
	online := make(chan []host.Response[diagnoses.Summary], 1)
	go func() { online <- env.Diagnoses.All(ctx, own) }()
	if own.Facts.Unready == nil && !own.Facts.Partial {
		report.TrustPartial = !complete
		for _, add := range offer.All[service.FleetFigures](env.Offers) {
			add(ctx, &report)
		}
	}
	for _, r := range <-online {
		if r.Err != nil {
			r.Value = unknownHealth(r.Node, r.Err)
		}
		report.NodesOnline++
		addNode(&report, r.Value)
	}
	return report
}

// unknownHealth stands for a node whose query has failed. demoteRestarts recognizes the subject.
func unknownHealth(node int32, err error) diagnoses.Summary {
	f := doctor.Finding{
		Grade: doctor.Bad, Code: codeNodeOmitted, Subject: fmt.Sprint("node/", node),
		Text: fmt.Sprintf("node %d is online, but has not sent its findings (%v); run `cairn doctor` on that node", node, err),
	}
	return diagnoses.Summary{Findings: []doctor.Finding{f}}
}

// addNode adds what the nodes before have not found. Notes can last for years, so they go without
// their texts, which would multiply an idle site's traffic.
func addNode(r *api.FleetReport, h diagnoses.Summary) {
	r.DiskUsedPercent = max(r.DiskUsedPercent, h.DiskUsedPercent)
	if h.Version != "" && !slices.Contains(r.Versions, h.Version) {
		r.Versions = append(r.Versions, h.Version)
	}
	earlier := r.Problems
	for _, f := range h.Findings {
		code := string(f.Code)
		switch {
		case f.Grade == doctor.Note && !slices.Contains(r.Notes, code):
			r.Notes = append(r.Notes, code)
		case f.Grade == doctor.Bad && !slices.ContainsFunc(earlier, func(p api.FleetProblem) bool { return p.Code == code && p.Subject == f.Subject }):
			r.Problems = append(r.Problems, api.FleetProblem{Code: code, Subject: f.Subject, Text: f.Text})
		}
	}
}
