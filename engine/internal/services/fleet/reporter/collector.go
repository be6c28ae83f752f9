package reporter

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"cairn/engine/api"
	"cairn/engine/doctor"
	"cairn/engine/internal/servicekit/offer"
	"cairn/engine/internal/servicekit/service"
)

const (
	healthQuery    = "fleet-health"
	collectTimeout = 10 * time.Second
)

const (
	// A node is online, but its findings are missing from the site's report. This is a note if the node
	// restarts or runs an older release. Only fleet reports have this code.
	codeNodeOmitted doctor.Code = "fleet-node-omitted"
)

// Collector describes the health of the cluster.
type Collector struct {
	version string
	env     *service.Env
}

// nodeHealth is what one node contributes. Only that node knows about its disks, clock and limits.
type nodeHealth struct {
	Version         string           `json:"version"`
	DiskUsedPercent int32            `json:"disk_used_percent"`
	Findings        []doctor.Finding `json:"findings"`
}

// NewCollector returns a node's collector, which also responds to those of the other nodes.
func NewCollector(version string, env *service.Env) *Collector {
	c := &Collector{version, env}
	env.Host.Answer(healthQuery, func(json.RawMessage) (any, error) {
		select {
		case <-env.Ready:
			return c.healthOf(env.Health.Facts()), nil
		default:
			return nodeHealth{Version: version}, nil
		}
	})
	return c
}

// Collect returns a report without the fields that describe its sender. It omits what it cannot learn
// in time; the findings then name the cause.
func (c *Collector) Collect(ctx context.Context) api.FleetReport {
	facts := c.env.Health.Facts()
	ctx, cancel := context.WithTimeout(ctx, collectTimeout)
	defer cancel()
	report := api.FleetReport{ClusterID: c.env.KafkaClusterID(), Nodes: int32(len(facts.Cluster.Members)), NodesOnline: 1}
	others := make([]nodeHealth, len(facts.Cluster.Members))
	var pending sync.WaitGroup
	for i, m := range facts.Cluster.Members {
		if node := int32(m.Server); m.Alive && node != facts.Node {
			report.NodesOnline++
			pending.Go(func() {
				if err := c.env.Host.Ask(ctx, node, healthQuery, nil, &others[i]); err != nil {
					others[i] = unknownHealth(node, err)
				}
			})
		}
	}
	if facts.Unready == nil && !facts.Partial {
		for _, add := range offer.All[service.FleetFigures](c.env.Offers) {
			add(ctx, &report)
		}
	}
	pending.Wait()
	for _, h := range slices.Insert(others, 0, c.healthOf(facts)) {
		addNode(&report, h)
	}
	return report
}

func (c *Collector) healthOf(facts *doctor.Facts) nodeHealth {
	// The fleet's own findings are left out: a report that arrives disproves a failing link, and a
	// centre that is its own site would stay bad because it is bad.
	h := nodeHealth{Version: c.version, Findings: slices.DeleteFunc(doctor.Diagnose(facts), func(f doctor.Finding) bool {
		return f.Grade == doctor.Fine || strings.HasPrefix(string(f.Code), "fleet-")
	})}
	for _, disk := range facts.Machine.Disks {
		if disk.Total > 0 {
			h.DiskUsedPercent = max(h.DiskUsedPercent, int32(100*(disk.Total-min(disk.Free, disk.Total))/disk.Total))
		}
	}
	return h
}

// unknownHealth stands for a node whose query has failed. demoteRestarts recognizes the subject.
func unknownHealth(node int32, err error) nodeHealth {
	f := doctor.Finding{
		Grade: doctor.Bad, Code: codeNodeOmitted, Subject: fmt.Sprint("node/", node),
		Text: fmt.Sprintf("node %d is online, but has not sent its findings (%v); run `cairn doctor` on that node", node, err),
	}
	if errors.Is(err, errors.ErrUnsupported) {
		f.Grade = doctor.Note
	}
	return nodeHealth{Findings: []doctor.Finding{f}}
}

// addNode adds what the nodes before have not found. Notes can last for years, so they go without
// their texts, which would multiply an idle site's traffic.
func addNode(r *api.FleetReport, h nodeHealth) {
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
