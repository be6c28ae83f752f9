package policy

import (
	"encoding/json"
	"fmt"
	"maps"
)

// InheritedPath is the znode that holds an Inheritance as JSON.
const InheritedPath = "/cairn/access"

// Loopback is a key of Waivers besides Protocols. It stands for the HTTP listeners as loopback peers
// reach them. Its waiver of the login applies to the requests of a reverse proxy.
const Loopback = "loopback"

// Waiver names the requirements of the network rule that do not apply to a protocol.
type Waiver struct {
	Login bool `json:"login,omitempty"`
	TLS   bool `json:"tls,omitempty"`
	ACLs  bool `json:"acls,omitempty"`
	// Administration keeps the few administrative requests that earlier releases served to anonymous
	// clients: the commands of ZooKeeper's AdminServer, and Kafka's tools for users without a role.
	Administration bool `json:"administration,omitempty"`
}

var waiveAll = Waiver{Login: true, TLS: true, ACLs: true, Administration: true}

// Waivers has the Waiver of each protocol.
type Waivers map[string]Waiver

// Add extends the waiver of a protocol.
func (ws Waivers) Add(protocol string, w Waiver) {
	old := ws[protocol]
	if w = (Waiver{old.Login || w.Login, old.TLS || w.TLS, old.ACLs || w.ACLs, old.Administration || w.Administration}); w != (Waiver{}) {
		ws[protocol] = w
	}
}

// OnNetwork reports whether any waiver applies to clients on other machines.
func (ws Waivers) OnNetwork() bool {
	_, loopback := ws[Loopback]
	return len(ws) > 1 || (len(ws) == 1 && !loopback)
}

// WithoutHTTP returns the waivers for a node whose own settings require a login on its HTTP
// listeners. The servers of the other protocols enforce such settings by themselves.
func (ws Waivers) WithoutHTTP() Waivers {
	own := maps.Clone(ws)
	maps.DeleteFunc(own, func(key string, _ Waiver) bool { return key == HTTP || key == SchemaRegistry || key == Loopback })
	return own
}

// Inheritance is the access that a cluster had when it was upgraded from a release without the
// network rule. A cluster that this release has created stores an empty one.
type Inheritance struct {
	Waivers Waivers `json:"waivers,omitempty"`
	// StoredMs is the cluster's time at the migration, in milliseconds since 1970.
	StoredMs int64 `json:"stored_ms,omitempty"`
	// Confirmed means that the owner has chosen to keep the access.
	Confirmed bool `json:"confirmed,omitempty"`
}

// ParseInheritance decodes a stored Inheritance. With an error, it returns one without waivers.
func ParseInheritance(data []byte) (i Inheritance, _ error) {
	if err := json.Unmarshal(data, &i); err != nil {
		return Inheritance{}, fmt.Errorf("invalid inherited access: %w", err)
	}
	return i, nil
}

// Marshal encodes the Inheritance for storage.
func (i Inheritance) Marshal() []byte {
	data, _ := json.Marshal(i) // plain data always encodes
	return data
}

// Unmigrated returns the waivers with which only a node's own settings apply, as in an earlier release.
func Unmigrated() Waivers {
	ws := Waivers{Loopback: waiveAll}
	for _, protocol := range Protocols {
		ws[protocol] = waiveAll
	}
	return ws
}

// Inheritable returns the waivers that keep all clients of an unmigrated node working, and no
// more: a port on loopback, or one that an explicit choice opens, needs none. The arguments are
// those of Under.
func (n Node) Inheritable(a *Access, users bool) Waivers {
	ws, now := Waivers{}, n.Under(a, users)
	bare := Access{Policy: a.Policy, Anonymous: a.Anonymous}
	for _, l := range now.Listeners {
		if l.Service == HTTP && l.Authentication != Required {
			ws.Add(Loopback, waiveAll)
		}
		if !l.OnNetwork() {
			continue
		}
		rule := bare.For(l.Port, false)
		w := Waiver{
			Login: rule.Authentication == Required && l.Authentication != Required,
			TLS:   rule.TLS == Required && l.TLS != Required,
		}
		if l.Protocol == Kafka || l.Protocol == HTTP {
			w.Administration = l.Authentication != Required && !a.Opens(l.Protocol) && (w.Login || l.Protocol == Kafka)
		}
		if l.Service == Kafka || l.Service == MQTT {
			w.ACLs = rule.ACLs == Required && l.ACLs != Required
		}
		ws.Add(l.Protocol, w)
	}
	return ws
}
