package api

// ClusterInviting is the body of a request for an invitation.
type ClusterInviting struct {
	Address string `json:"address,omitempty" doc:"host:port at which other nodes will reach this one. Only a standalone node needs it."`
	Listen  string `json:"listen,omitempty" doc:"Where this node will listen for them. The default is that port on all interfaces."`
}

// ClusterInvitation is what a new node needs to join.
type ClusterInvitation struct {
	Restarting bool   `json:"restarting,omitempty"`
	Secret     string `json:"secret,omitempty"`
	Address    string `json:"address,omitempty"`
}

// ClusterJoining is the body of a request to join a cluster.
type ClusterJoining struct {
	Address string `json:"address" minLength:"1" doc:"The address from the invitation."`
	Secret  string `json:"secret"`
	Port    int32  `json:"port,omitempty" default:"9601" minimum:"1" maximum:"65535" doc:"The port on which this node will listen for other nodes."`
	Listen  string `json:"listen,omitempty" doc:"Where it will listen. The default is that port on all interfaces."`
}

// JoinSecret is the secret with which new nodes join.
type JoinSecret struct {
	Secret     string  `json:"secret"`
	Unstarted  []int32 `json:"unstarted,omitempty" doc:"The nodes that have joined but never started. They need no secret to become members."`
	Standalone bool    `json:"standalone,omitempty" doc:"The node accepts other nodes only after an invitation."`
}

// ClusterReconfiguration is the body of a request to change several members at once.
type ClusterReconfiguration struct {
	Joining string `json:"joining,omitempty" doc:"The servers to add or change, as in ZooKeeper's reconfig: server.N=host:port:port[:role][;client port], with commas between."`
	Leaving string `json:"leaving,omitempty" doc:"The IDs of the servers to remove, with commas between."`
	Version *Int64 `json:"version,omitempty" doc:"Refuse the change unless the cluster's configuration has this version."`
}

// NodeEviction tells what the disk of an evicted node still holds, and so must be replaced.
type NodeEviction struct {
	AlsoRevoked    []int32  `json:"also_revoked" doc:"Nodes that had joined but never started. A thief could have added them."`
	CAs            int32    `json:"ca_keys"`
	Users          int32    `json:"password_hashes"`
	ZooKeeperUsers []string `json:"zookeeper_users" doc:"The users whose stored hash is equivalent to the password."`
	Tokens         int32    `json:"delegation_tokens"`
}

// ClusterLeader names the node that should lead.
type ClusterLeader struct {
	Node int32 `json:"node" minimum:"1"`
}

// RebalanceControl is the body of a request to pause or resume.
type RebalanceControl struct {
	Paused bool `json:"paused"`
}
