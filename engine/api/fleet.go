package api

// FleetReport is the health of a site, as it sends it to the centre. All text is untrusted.
type FleetReport struct {
	ClusterID        string         `json:"cluster_id,omitempty"`
	Node             int32          `json:"node" doc:"The node that has sent the report."`
	Sender           string         `json:"sender" doc:"Random. It changes when that node restarts, and after each election."`
	Quorum           bool           `json:"quorum" doc:"If false, every node reports for itself."`
	IntervalSeconds  int32          `json:"interval_seconds" doc:"The time between two reports."`
	Versions         []string       `json:"versions,omitempty" doc:"The releases that the nodes run."`
	Nodes            int32          `json:"nodes" doc:"0 if unknown."`
	NodesOnline      int32          `json:"nodes_online"`
	DiskUsedPercent  int32          `json:"disk_used_percent" doc:"Of the fullest disk."`
	BacklogRecords   Int64          `json:"backlog_records,omitempty" doc:"What connectors and transforms have yet to deliver."`
	BacklogBytes     Int64          `json:"backlog_bytes,omitempty"`
	BackupAgeSeconds *Int64         `json:"backup_age_seconds,omitempty" doc:"The time since the last scheduled backup succeeded. Absent if unknown."`
	ProblemCount     int32          `json:"problem_count,omitempty" doc:"The number of bad findings, including those that do not fit into the report."`
	Problems         []FleetProblem `json:"problems,omitempty"`
	Notes            []string       `json:"notes,omitempty" doc:"The codes of the findings that are notes."`
	Trust            []FleetTrust   `json:"trust,omitempty" doc:"For the site's reports, and for its links that differ. Earlier releases omit it."`
	TrustPartial     bool           `json:"trust_partial,omitempty" doc:"The site may have trust stores or client certificates that trust omits. Unless v is at least 3, that may be so without this field."`
	OrderSerial      *Int64         `json:"order_serial,omitempty" doc:"The highest serial of the orders that the site has received. Absent if it accepts no orders."`
	Orders           []FleetOrder   `json:"orders,omitempty" doc:"The last order of each kind that changes the site, and the orders that it has rejected."`
	OrderVersion     int32          `json:"v,omitempty" doc:"2 if all nodes accept the kinds link and acknowledge, and 3 if they also accept encrypted models and report trust_partial."`
	SilenceSeconds   int32          `json:"silence_s,omitempty" doc:"How long the site may be silent without a finding."`
}

// FleetOrder is the state of an order at a site.
type FleetOrder struct {
	Kind   string `json:"kind" doc:"apply, link, update, rotate, diff, diagnose, acknowledge or unknown."`
	Serial Int64  `json:"serial"`
	ID     string `json:"id,omitempty" doc:"Identifies the order's content."`
	State  string `json:"state" doc:"received, waiting, trial, kept, refused, reverted, cancelled or rejected."`
	Cause  string `json:"cause,omitempty" doc:"Why the order waits or has failed."`
}

// FleetTrust names the CAs of cairn clusters on which a site's connection depends. Both fields are
// absent if the connection has no TLS, or uses other CAs.
type FleetTrust struct {
	CAs      []string `json:"cas,omitempty" doc:"The common names of those that the site trusts."`
	ClientCA string   `json:"client_ca,omitempty" doc:"The issuer of the site's client certificate."`
}

// FleetProblem is a bad finding of a site.
type FleetProblem struct {
	Code    string `json:"code"`
	Subject string `json:"subject"`
	Text    string `json:"text"`
}

// FleetSite is what the centre knows about a site.
type FleetSite struct {
	Name       string       `json:"name"`
	State      string       `json:"state" enum:"silent,duplicate,invalid,bad,unknown,never-seen,ok"`
	Reason     string       `json:"reason,omitempty" doc:"Explains any state but ok."`
	Repeated   bool         `json:"repeated,omitempty" doc:"The state is bad, and the report before had problems too."`
	ReceivedMs *Int64       `json:"received_ms,omitempty" doc:"When the last report arrived, by the centre's clock."`
	AgeSeconds *Int64       `json:"age_seconds,omitempty" doc:"The time since then."`
	Report     *FleetReport `json:"report,omitempty"`
	Tolerated  bool         `json:"tolerated,omitempty" doc:"The state is silent, for no longer than the site's tolerated.silence."`
}

// FleetEnrolment is the output of `cairn fleet add --json`.
type FleetEnrolment struct {
	FleetLinkSettings
	// Uplink has the topics that the site forwards to the centre, as in an uplink's setting.
	Uplink string `json:"uplink,omitempty"`
}

// FleetLinkSettings tell a site how to reach its centre.
type FleetLinkSettings struct {
	Settings map[string]string `json:"settings" doc:"site, interval, and an uplink's settings for the address, the login, TLS and a proxy."`
}

// FleetLink is a site's connection to its centre.
type FleetLink struct {
	Settings map[string]string `json:"settings" doc:"With [hidden] in place of each secret. Empty if the cluster does not report."`
	Status   *FleetLinkStatus  `json:"status,omitempty" doc:"Absent until a node has tried these settings."`
	Paused   bool              `json:"paused,omitempty" doc:"The link was restored from a backup, and nothing is reported until it is resumed."`
}

// FleetLinkStatus is the result of a node's attempts to report.
type FleetLinkStatus struct {
	Node           int32  `json:"node"`
	SentMs         *Int64 `json:"sent_ms,omitempty" doc:"When the centre last accepted a report of this node."`
	Error          string `json:"error,omitempty" doc:"Why the last attempt has failed."`
	FailingSeconds Int64  `json:"failing_seconds,omitempty"`
}
