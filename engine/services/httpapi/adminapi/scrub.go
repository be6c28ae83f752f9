package adminapi

import (
	"cmp"
	"context"
	"net/http"

	v1 "cairn/engine/api"
	"cairn/engine/broker/scrub"
	"cairn/engine/servicekit/route"
	"cairn/engine/storage/damage"
)

func (n routes) addScrubRoutes(t *route.Table) {
	route.Handle(t, route.Route{
		ID: "getScrub", Method: http.MethodGet, Path: "/scrub", Tag: "Nodes", Access: route.Viewers, Summary: "Get each node's scrub progress, and the corruption that it has found",
	}, n.describeScrub)
	route.Handle(t, route.Route{
		ID: "startScrub", Method: http.MethodPost, Path: "/scrub", Tag: "Nodes", Access: route.Admins, Summary: "Verify and repair the stored data of all nodes",
		Description: "The response does not wait. A node has finished when its number of passes has grown.",
	}, n.startScrub)
}

func (n routes) describeScrub(context.Context, *struct{}) (v1.ScrubStatus, error) {
	return v1.ScrubStatus{Nodes: route.Convert(n.Scrubber.ClusterStatus().Nodes, scrubOf)}, nil
}

func (n routes) startScrub(_ context.Context, in *struct{ Body *v1.ScrubRequest }) (v1.ScrubStatus, error) {
	started, err := n.Scrubber.StartAll(scrub.Request(*cmp.Or(in.Body, &v1.ScrubRequest{})))
	return v1.ScrubStatus{Nodes: route.Convert(started.Nodes, scrubOf)}, problemOf(err)
}

func scrubOf(s scrub.Status) v1.NodeScrub {
	file := func(r damage.Report) v1.DamagedFile {
		return v1.DamagedFile{
			Kind: string(r.Kind), Partition: r.Partition, Path: r.Path, Position: route.Int64(r.Position),
			Cause: r.Cause, State: string(r.State), Detail: r.Detail,
		}
	}
	out := v1.NodeScrub{
		Node: s.Node, Error: s.Error, Running: s.Running, Requested: s.Requested, Passes: int32(s.Passes),
		Bytes: route.Int64(s.Bytes), BytesTotal: route.Int64(s.BytesTotal), Skipped: int32(s.Skipped),
		Damage: route.Convert(s.Damage, file), Omitted: int32(s.Omitted), Accepted: route.Convert(s.Accepted, file),
		Orphans: int32(s.Orphans), OrphanPath: s.OrphanPath,
	}
	if !s.Completed.IsZero() {
		out.CompletedMs = route.Int64(s.Completed.UnixMilli())
	}
	return out
}
