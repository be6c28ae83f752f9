package adminapi

import (
	"cmp"
	"context"
	"net/http"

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

// ScrubRequest is the body of a request to start a scrub.
type ScrubRequest struct {
	Topic      string `json:"topic,omitempty" doc:"Verify only this topic. The default is all files."`
	AcceptLoss bool   `json:"accept_loss,omitempty" doc:"Instead, discard the topic's corrupt records for which no reachable replica has an intact copy."`
	Znodes     bool   `json:"znodes,omitempty" doc:"With accept_loss and without a topic, clear the reports of lost znode writes and rolled-back raft logs."`
}

// ScrubStatus is the state of the scrub on all nodes.
type ScrubStatus struct {
	Nodes []NodeScrub `json:"nodes"`
}

// NodeScrub is the state of the scrub on one node.
type NodeScrub struct {
	Node        int32         `json:"node"`
	Error       string        `json:"error,omitempty" doc:"Why the node has not responded, or has refused the request. The other fields are then empty."`
	Running     bool          `json:"running"`
	Requested   bool          `json:"requested" doc:"An admin has started the running pass."`
	Passes      int32         `json:"passes" doc:"The requested passes that have ended since the node started."`
	Bytes       route.Int64   `json:"bytes" doc:"How much the current or the latest pass has verified."`
	BytesTotal  route.Int64   `json:"bytes_total"`
	Skipped     int32         `json:"skipped_partitions" doc:"The partitions that were offline or still corrupt."`
	CompletedMs route.Int64   `json:"completed_ms,omitempty" doc:"When the last pass over all files ended."`
	Damage      []DamagedFile `json:"damage" doc:"The unrepaired files, followed by the latest repairs."`
	Omitted     int32         `json:"omitted,omitempty" doc:"The number of further such files."`
	Accepted    []DamagedFile `json:"accepted" doc:"The losses that the last request with accept_loss has acknowledged."`
}

// DamagedFile is a file in which a node has found corruption.
type DamagedFile struct {
	Partition string      `json:"partition,omitempty" doc:"The topic and the partition's number, such as sensors-0."`
	Path      string      `json:"path"`
	Position  route.Int64 `json:"position" doc:"The byte at which the corruption starts, or 0 if that is unknown."`
	Cause     string      `json:"cause"`
	State     string      `json:"state" enum:"repairing,waiting,repaired,lost,unrepairable"`
	Detail    string      `json:"detail,omitempty" doc:"How the file was repaired, what was lost, or what an admin has to do."`
}

func (n routes) describeScrub(context.Context, *struct{}) (ScrubStatus, error) {
	return ScrubStatus{route.Convert(n.Scrubber.ClusterStatus().Nodes, scrubOf)}, nil
}

func (n routes) startScrub(_ context.Context, in *struct{ Body *ScrubRequest }) (ScrubStatus, error) {
	started, err := n.Scrubber.StartAll(scrub.Request(*cmp.Or(in.Body, &ScrubRequest{})))
	return ScrubStatus{route.Convert(started.Nodes, scrubOf)}, problemOf(err)
}

func scrubOf(s scrub.Status) NodeScrub {
	file := func(r damage.Report) DamagedFile {
		return DamagedFile{r.Partition, r.Path, route.Int64(r.Position), r.Cause, string(r.State), r.Detail}
	}
	out := NodeScrub{
		Node: s.Node, Error: s.Error, Running: s.Running, Requested: s.Requested, Passes: int32(s.Passes),
		Bytes: route.Int64(s.Bytes), BytesTotal: route.Int64(s.BytesTotal), Skipped: int32(s.Skipped),
		Damage: route.Convert(s.Damage, file), Omitted: int32(s.Omitted), Accepted: route.Convert(s.Accepted, file),
	}
	if !s.Completed.IsZero() {
		out.CompletedMs = route.Int64(s.Completed.UnixMilli())
	}
	return out
}
