package api

// SecurityPolicy is what every node requires of clients.
type SecurityPolicy struct {
	Authentication string `json:"authentication" enum:"off,transition,required"`
	TLS            string `json:"tls" enum:"off,transition,required"`
	ACLs           string `json:"acls" enum:"off,transition,required"`
	OpenNodePort   bool   `json:"open_node_port,omitempty"`
}

// SecurityEnabling is the body of a request to set the policy.
type SecurityEnabling struct {
	NoAuthentication bool `json:"no_authentication,omitempty"`
	NoTLS            bool `json:"no_tls,omitempty"`
	NoACLs           bool `json:"no_acls,omitempty"`
	Transition       bool `json:"transition,omitempty" doc:"Start a transition period, in which the new requirements refuse no client."`
	OpenNodePort     bool `json:"open_node_port,omitempty" doc:"Leave the port between nodes unauthenticated, to add a node to a cluster that zoo.cfg defines."`
	DryRun           bool `json:"dry_run,omitempty" doc:"Only list the clients that the policy would refuse."`
	Force            bool `json:"force,omitempty" doc:"Apply the policy even if it refuses clients."`
}

// AccessEnding is the body of a request to end the access that an upgraded cluster has inherited.
type AccessEnding struct {
	DryRun bool `json:"dry_run,omitempty" doc:"Only list the clients that would be refused."`
	Force  bool `json:"force,omitempty" doc:"End the access even if that refuses clients."`
}

// SecurityChange is the result of a request to change the policy.
type SecurityChange struct {
	Policy          SecurityPolicy  `json:"policy" doc:"The requested policy."`
	Applied         bool            `json:"applied" doc:"Whether the cluster has that policy now."`
	Unchanged       bool            `json:"unchanged,omitempty" doc:"The cluster already had that policy."`
	Refused         []RefusedClient `json:"refused" doc:"The clients that the policy refuses, or will refuse after the transition period."`
	Omitted         int32           `json:"omitted,omitempty" doc:"The number of further such clients."`
	Offline         []int32         `json:"offline" doc:"The nodes that adopt the policy when they return. Their clients are unknown."`
	Unconfirmed     []int32         `json:"unconfirmed" doc:"The online nodes that have not confirmed the change in time."`
	SecuredNodePort bool            `json:"secured_node_port,omitempty" doc:"The change makes the nodes authenticate each other."`
	ZooCfg          bool            `json:"zoo_cfg,omitempty" doc:"A zoo.cfg defines the members."`
}

// RefusedClient is a client that a policy refuses.
type RefusedClient struct {
	Node        int32  `json:"node"`
	Service     string `json:"service"`
	Address     string `json:"address"`
	ClientID    string `json:"client_id,omitempty"`
	User        string `json:"user,omitempty"`
	Connections int32  `json:"connections"`
	IdleSeconds int32  `json:"idle_seconds,omitempty" doc:"The time since the last connection was closed."`
	TLS         bool   `json:"tls,omitempty"`
	MissingACL  string `json:"missing_acl,omitempty" doc:"Why ACLs would deny the client's requests."`
	Reason      string `json:"reason"`
}

// CARotationRequest is the body of a request for one step of a CA rotation.
type CARotationRequest struct {
	Step  string `json:"step" enum:"replace,begin,finish,cancel" doc:"replace acts at once. begin starts an overlap of two CAs, and finish or cancel ends it."`
	Force bool   `json:"force,omitempty" doc:"Proceed although a node is offline, users have no certificate from the next CA, or sites of the fleet may be cut off."`
}

// CARotation is the state of the CA after a step.
type CARotation struct {
	Changed bool     `json:"changed" doc:"False if the step had already been taken."`
	Current string   `json:"current" doc:"The SHA-256 fingerprint of the CA that signs the nodes' certificates."`
	Next    string   `json:"next,omitempty" doc:"The fingerprint of the next CA, during an overlap."`
	Retired string   `json:"retired,omitempty" doc:"The fingerprint of the CA that the step has made invalid."`
	PEM     string   `json:"pem" doc:"The CA certificates that clients must trust."`
	Reissue []string `json:"reissue" doc:"The users who need a new client certificate."`
	Offline []int32  `json:"offline" doc:"The nodes that apply the step when they return."`
	Sites   []string `json:"sites,omitempty" doc:"The sites of the fleet that are not known to work with the CA that remains."`
}
