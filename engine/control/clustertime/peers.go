package clustertime

import (
	"encoding/json"
	"time"

	"cairn/engine/control/clustertime/agreement"
	"cairn/platform/clock"
)

// peerRequest asks another node for its clock.
type peerRequest struct {
	ClusterTime bool `json:"cluster_time"`
	// Changed means that the sender has started, or that its clock or its time has changed.
	Changed bool `json:"clock_changed,omitempty"`
	// Confirmed is the time that an admin has just confirmed.
	Confirmed time.Time `json:"time_confirmed,omitzero"`
}

func (q peerRequest) encode() []byte {
	q.ClusterTime = true
	b, _ := json.Marshal(q) // fails only after the year 9999, and the peer then does not respond
	return b
}

type peerResponse struct {
	Server       uint64    `json:"server"`
	Clock        time.Time `json:"clock"`
	Synchronised bool      `json:"clock_kept"`
	// Time is the cluster's time.
	Time     time.Time          `json:"cluster_time,omitzero"`
	Source   agreement.Source   `json:"time_source,omitempty"`
	Evidence agreement.Evidence `json:"clock_evidence,omitzero"`
	History  *agreement.History `json:"time_history,omitempty"`
}

// HandlePeerRequest responds to another node's Keeper. It returns nil for any other request.
func (k *Keeper) HandlePeerRequest(request []byte) []byte {
	var q peerRequest
	if json.Unmarshal(request, &q) != nil || !q.ClusterTime {
		return nil
	}
	now, v := k.deps.Clock.Now(), k.view.Load()
	// If the inbox is full, a change is noticed in the next round, and a finding asks to confirm again.
	if !q.Confirmed.IsZero() {
		_ = k.inbox.Send(func(clock.Now) { k.owner.confirmForwarded(originOf(q.Confirmed, now.Mono)) })
	} else if q.Changed {
		_ = k.inbox.Send(func(clock.Now) { k.owner.wanted = true })
	}
	p := peerResponse{
		Server: k.cfg.NodeID, Clock: now.Wall.UTC(), Synchronised: k.deps.Synchronised(),
		Time: time.UnixMilli(v.Own.Time).Add(now.Mono).UTC(), Evidence: v.Own.Evidence, History: v.Own.History,
	}
	if clock.Millis(originOf(now.Wall, now.Mono)-v.Own.Clock).Abs() > clock.Millis(agreement.Noise) {
		p.Evidence.Measures = false // the event loop has not yet seen this step
	}
	if k.deps.Plausible(p.Time) { // an older release takes any time with a source for a real date
		p.Source = v.Source
	}
	b, _ := json.Marshal(p) // fails only after the year 9999
	return b
}

func (o *owner) confirmForwarded(origin int64) {
	if len(o.waiting) >= inboxMax {
		return
	}
	o.afterRound(func(now clock.Now) {
		if err := o.confirm(now, origin, false); err != nil {
			o.k.deps.Log.Warn("ignoring a time that an admin confirmed on another node", "error", err)
		}
	})
}

// decodeResponse converts a node's response, which was made at the monotonic time mono.
func (k *Keeper) decodeResponse(node uint64, b []byte, mono time.Duration) (r agreement.Reading, ok bool) {
	var p peerResponse
	if json.Unmarshal(b, &p) != nil || p.Server != node || p.Clock.IsZero() || p.Time.IsZero() {
		return r, false
	}
	if p.History != nil && !p.History.Valid() {
		return r, false
	}
	r = k.readingOf(node, clock.Now{Mono: mono, Wall: p.Clock}, p.Synchronised)
	r.Time = originOf(p.Time, mono)
	r.Evidence = p.Evidence
	r.History = p.History
	return r, true
}
