package api

// ReachRequest asks a machine to try a connection.
type ReachRequest struct {
	Address string `json:"address" maxLength:"300" doc:"host:port"`
	TLS     bool   `json:"tls,omitempty" doc:"Also do a TLS handshake. Any ssl setting implies this."`
	// Settings lets the test use the same code as a connector.
	Settings map[string]string `json:"settings,omitempty" doc:"The ssl.* and proxy.* settings of a connector."`
}

// ReachReport has the steps of a connection, up to the first that has failed.
type ReachReport struct {
	Steps []ReachStep `json:"steps"`
}

// ReachStep is one step of a connection.
type ReachStep struct {
	Name   string `json:"name" enum:"dns,route,tcp,proxy,tls"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail"`
}
