package api

// HiddenSecret stands for a stored secret in a SiteTable or a SiteField.
const HiddenSecret = "[hidden]"

// SiteTable is one table of a site file, after its variables and references have been resolved.
type SiteTable struct {
	Kind   string            `json:"kind" doc:"Such as topic, user or acl."`
	Name   string            `json:"name,omitempty" doc:"Absent for kinds whose tables have no names."`
	List   bool              `json:"list,omitempty" doc:"Whether the file writes the table as [[KIND]]."`
	Values map[string]string `json:"values" doc:"[hidden] stands for a stored secret."`
}

// SiteExport describes a cluster's resources.
type SiteExport struct {
	Tables  []SiteTable `json:"tables"`
	Omitted []string    `json:"omitted,omitempty" doc:"What the cluster has, but a site file cannot describe, such as the connectors of cairn.toml."`
}

// The values of SiteRequest.Initial.
const (
	// InitialFirstBoot means that the machine had the file before its node first started.
	InitialFirstBoot = "first-boot"
	// InitialIfUnused also requires that the cluster has no topics.
	InitialIfUnused = "if-unused"
)

// SiteRequest is the first line of a request to apply a site file. The content of Files follows it.
type SiteRequest struct {
	Tables []SiteTable `json:"tables"`
	// DryRun only validates and compares.
	DryRun bool `json:"dry_run,omitempty"`
	// AllowLoss names the resources that may change irreversibly, such as topic/orders.
	AllowLoss []string `json:"allow_loss,omitempty"`
	// Version, if not empty, is the SitePlan.Version of a comparison. If the changes are now others,
	// the request fails with version_conflict.
	Version string `json:"version,omitempty"`
	// Adopt is accepted and has no effect: every apply records the file's resources.
	Adopt bool `json:"adopt,omitempty"`
	// Initial, if not empty, applies the file only as the first setup of a cluster that this node has
	// helped to create. Irreversible changes are then left out.
	Initial string `json:"initial,omitempty"`
	// Files has the size in bytes of each attached file.
	Files []int64 `json:"files,omitempty"`
}

// SitePlan is the response to a SiteRequest. The cluster has changed only if Applied is true.
type SitePlan struct {
	Applied     bool         `json:"applied" doc:"Whether the request has written anything."`
	Changes     []SiteChange `json:"changes" doc:"In the order in which they are made."`
	Version     string       `json:"version,omitempty" doc:"Identifies these changes. A request with this version makes no others."`
	Faults      []SiteFault  `json:"faults,omitempty" doc:"Why the file is refused."`
	NeededFiles []string     `json:"needed_files,omitempty" doc:"The SHA-256 of each file that the request must attach."`
	Unmanaged   []string     `json:"unmanaged,omitempty" doc:"The resources that the file neither lists nor owns."`
	Unrecorded  bool         `json:"unrecorded,omitempty" doc:"The cluster matches the file, but has not recorded that. Applying the file records it."`
	Skipped     string       `json:"skipped,omitempty" doc:"Why an initial file does not apply to this cluster."`
}

// SiteChange is the change of one resource.
type SiteChange struct {
	Resource string      `json:"resource" doc:"Such as topic/orders."`
	Action   string      `json:"action" enum:"create,update,delete,release" doc:"release means that the resource has left the file, and stays in the cluster."`
	Fields   []SiteField `json:"fields,omitempty"`
	Loss     string      `json:"loss,omitempty" doc:"What cannot be undone."`
	Blocked  bool        `json:"blocked,omitempty" doc:"The change has a loss, and allow_loss does not name the resource."`
}

// SiteField is the change of one value. An empty value is not set.
type SiteField struct {
	Key  string `json:"key"`
	From string `json:"from"`
	To   string `json:"to"`
}

// SiteFault is a mistake in a site file.
type SiteFault struct {
	Table   int32  `json:"table" doc:"The index of the request's table, or -1."`
	Key     string `json:"key,omitempty"`
	Message string `json:"message"`
}
