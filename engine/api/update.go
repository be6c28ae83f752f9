package api

// The values of ClusterUpdate.State.
const (
	UpdateNone       = "none"
	UpdateRunning    = "running"
	UpdateDone       = "done"
	UpdateFailed     = "failed"
	UpdateRolledBack = "rolled-back"
	UpdateCancelled  = "cancelled"
)

// UpdateFile describes an update of the image for one board type.
type UpdateFile struct {
	Version string `json:"version"`
	Board   string `json:"board"`
	SHA256  string `json:"sha256"`
	Bytes   Int64  `json:"bytes"`
}

// ClusterUpdateRequest starts a rolling upgrade of machines that run the image.
type ClusterUpdateRequest struct {
	Files  []UpdateFile `json:"files" doc:"The results of the uploads to this node, one for each board type."`
	Window string       `json:"window,omitempty" doc:"The time of day at which a machine may begin its update, such as 02:00-04:00+01:00."`
}

// ClusterUpdate is the state of the last rolling upgrade.
type ClusterUpdate struct {
	State       string `json:"state" enum:"none,running,done,failed,rolled-back,cancelled"`
	Version     string `json:"version,omitempty"`
	Text        string `json:"text,omitempty" doc:"What the upgrade is doing, or how it has ended."`
	Unavailable string `json:"unavailable,omitempty" doc:"Why the cluster cannot drive an upgrade itself."`
}
