package damage

import "time"

// ScrubRequest asks for a pass of the scrub now.
type ScrubRequest struct {
	// Topic limits the pass to one topic's partitions. Empty means all files.
	Topic string `json:"topic,omitempty"`
	// AcceptLoss, which needs a Topic, verifies nothing. It ends the repairs that wait for a good
	// copy by giving the records up, and acknowledges the topic's losses.
	AcceptLoss bool `json:"accept_loss,omitempty"`
}

// ScrubStatus is the state of one node's scrub.
type ScrubStatus struct {
	Node int32 `json:"node"`
	// Error says why the node has not answered, or has refused the request. Nothing else is set then.
	Error string `json:"error,omitempty"`
	// Running says that a pass is under way, and Requested that an admin has asked for it.
	Running   bool `json:"running"`
	Requested bool `json:"requested"`
	// Passes counts the requested passes that have ended since the node started.
	Passes int `json:"passes"`
	// Bytes of BytesTotal were verified by the present pass, or by the last one.
	Bytes      int64 `json:"bytes"`
	BytesTotal int64 `json:"bytes_total"`
	// Skipped counts the partitions that the pass could not verify completely: they are offline, or
	// have damage that is not repaired.
	Skipped int `json:"skipped_partitions"`
	// Completed is when the last pass over all files ended; zero if none has.
	Completed time.Time `json:"completed,omitzero"`
	// Damage is what is not repaired, then the latest repairs. Omitted counts those left out.
	Damage  []Report `json:"damage,omitempty"`
	Omitted int      `json:"omitted,omitempty"`
	// Accepted are the losses that the last request with AcceptLoss has acknowledged.
	Accepted []Report `json:"accepted,omitempty"`
}
