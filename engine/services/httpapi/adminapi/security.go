package adminapi

import (
	"context"
	"net/http"

	v1 "cairn/engine/api"
	"cairn/engine/auth/policy"
	"cairn/engine/control/accounts"
	"cairn/engine/control/metastore"
	"cairn/engine/control/security"
	"cairn/engine/servicekit/route"
)

// changeTimeout exceeds the timeouts of package security, whose errors say more.
const changeTimeout = 2 * metastore.RequestTimeout

func (n routes) addSecurityRoutes(t *route.Table) {
	newRoute := route.Route{Tag: "Security", Access: route.Admins, Timeout: changeTimeout}.With
	r := newRoute("getSecurity", http.MethodGet, "/security", "Get the security policy, and what each node's listeners require", "Without a quorum, only this node is described.")
	r.Access = route.Viewers
	route.Handle(t, r, n.describeSecurity)
	route.Handle(t, newRoute("enableSecurity", http.MethodPut, "/security/policy", "Require authentication, TLS and ACLs on all nodes",
		"A policy that would refuse known clients is applied only with transition or force: check applied in the response."), n.enable)
	route.Handle(t, newRoute("disableSecurity", http.MethodDelete, "/security/policy", "Turn off all requirements of the security policy", ""), n.disable)
	route.Handle(t, newRoute("rotateCA", http.MethodPost, "/ca/rotation", "Replace the cluster's CA, at once or with an overlap",
		"Repeating a step other than replace changes nothing."), n.rotateCA)
}

// SecurityPolicy is what every node requires of clients.
type SecurityPolicy struct {
	Authentication policy.Mode `json:"authentication" enum:"off,transition,required"`
	TLS            policy.Mode `json:"tls" enum:"off,transition,required"`
	ACLs           policy.Mode `json:"acls" enum:"off,transition,required"`
	OpenNodePort   bool        `json:"open_node_port,omitempty"`
}

// SecurityStatus describes the policy and the listeners of all nodes.
type SecurityStatus struct {
	Policy   *SecurityPolicy `json:"policy,omitempty" doc:"Absent if the cluster has never had a policy."`
	NodePort policy.Mode     `json:"node_port_authentication,omitempty" doc:"off or required. Absent on a standalone node, and without a quorum."`
	Nodes    []NodeSecurity  `json:"nodes"`
	Findings []v1.Finding    `json:"findings"`
}

// NodeSecurity is what one node requires of clients, by its own settings and the policy together.
type NodeSecurity struct {
	ID             int32              `json:"id"`
	State          string             `json:"state" enum:"online,offline,silent" doc:"A silent node has not reported its settings, so only its Kafka listeners are known."`
	Listeners      []ListenerSecurity `json:"listeners"`
	ACLs           policy.Mode        `json:"acls,omitempty" doc:"The mode of Kafka's ACLs, if it is known."`
	AllowEveryone  bool               `json:"allow_everyone,omitempty" doc:"The setting allow.everyone.if.no.acl.found."`
	SkipsZnodeACLs bool               `json:"skips_znode_acls,omitempty" doc:"The setting skipACL of zoo.cfg."`
}

// ListenerSecurity is what one listener requires of clients.
type ListenerSecurity struct {
	Service        string      `json:"service"`
	Name           string      `json:"name,omitempty" doc:"The name of a Kafka listener."`
	Address        string      `json:"address"`
	Authentication policy.Mode `json:"authentication" doc:"Empty if it is unknown."`
	TLS            policy.Mode `json:"tls"`
}

func (n routes) describeSecurity(ctx context.Context, _ *struct{}) (SecurityStatus, error) {
	s := n.Security.Status(ctx)
	nodes := route.Convert(s.Nodes, func(n security.Node) NodeSecurity {
		listeners := route.Convert(n.Listeners, func(l policy.Listener) ListenerSecurity { return ListenerSecurity(l) })
		return NodeSecurity{int32(n.ID), string(n.State), listeners, n.ACLs, n.AllowEveryone, n.SkipsZnodeACLs}
	})
	return SecurityStatus{(*SecurityPolicy)(s.Policy), s.NodePort, nodes, route.Convert(s.Findings, route.FindingOf)}, nil
}

// SecurityEnabling is the body of a request to set the policy.
type SecurityEnabling struct {
	NoAuthentication bool `json:"no_authentication,omitempty"`
	NoTLS            bool `json:"no_tls,omitempty"`
	NoACLs           bool `json:"no_acls,omitempty"`
	Transition       bool `json:"transition,omitempty" doc:"Start a transition period, in which the new requirements refuse no client."`
	OpenNodePort     bool `json:"open_node_port,omitempty" doc:"Leave the port between nodes unauthenticated, to add a server to an ensemble that zoo.cfg defines."`
	DryRun           bool `json:"dry_run,omitempty" doc:"Only list the clients that the policy would refuse."`
	Force            bool `json:"force,omitempty" doc:"Apply the policy even if it refuses clients."`
}

// SecurityChange is the result of a request to change the policy.
type SecurityChange struct {
	Policy          SecurityPolicy  `json:"policy" doc:"The requested policy."`
	Applied         bool            `json:"applied" doc:"Whether the cluster has that policy now."`
	Refused         []RefusedClient `json:"refused" doc:"The clients that the policy refuses, or will refuse after the transition period."`
	Omitted         int32           `json:"omitted,omitempty" doc:"The number of further such clients."`
	Offline         []int32         `json:"offline" doc:"The nodes that adopt the policy when they return. Their clients are unknown."`
	Unconfirmed     []int32         `json:"unconfirmed" doc:"The online nodes that have not confirmed the change in time."`
	SecuredNodePort bool            `json:"secured_node_port,omitempty" doc:"The change makes the nodes authenticate each other."`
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
	Reason      string `json:"reason"`
}

func (n routes) enable(ctx context.Context, in *struct{ Body SecurityEnabling }) (SecurityChange, error) {
	return changeOf(n.Security.Enable(ctx, security.Enabling(in.Body)))
}

func (n routes) disable(ctx context.Context, _ *struct{}) (SecurityChange, error) {
	return changeOf(n.Security.Disable(ctx))
}

func changeOf(c security.Change, err error) (SecurityChange, error) {
	refused := route.Convert(c.Refused, func(r security.Refused) RefusedClient {
		return RefusedClient{int32(r.Node), r.Service, r.Address, r.ID, r.User, int32(r.Connections), int32(r.IdleSeconds), r.Reason}
	})
	return SecurityChange{SecurityPolicy(c.Policy), c.Applied, refused, int32(c.Omitted), nodeIDs(c.Offline), nodeIDs(c.Unconfirmed), c.SecuredNodePort}, problemOf(err)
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

func (n routes) rotateCA(ctx context.Context, in *struct{ Body CARotationRequest }) (CARotation, error) {
	r, err := n.Security.RotateCA(ctx, accounts.RotationRequest(in.Body))
	return CARotation{r.Changed, r.Current, r.Next, r.Retired, r.Authority, append([]string{}, r.Reissue...), nodeIDs(r.Offline), r.Sites}, problemOf(err)
}

func nodeIDs(ids []uint64) []int32 {
	return route.Convert(ids, func(id uint64) int32 { return int32(id) })
}
