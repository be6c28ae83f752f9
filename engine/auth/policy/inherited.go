package policy

import (
	"encoding/json"
	"fmt"
)

// InheritedPath is the znode that holds an Inheritance as JSON.
const InheritedPath = "/cairn/access"

// Proxy is a key of Waivers besides Protocols. It stands for the requests on the loopback HTTP
// port that earlier releases served without a login, and this release does not: those of a reverse
// proxy, and the administrative commands of ZooKeeper's AdminServer.
const Proxy = "proxy"

// Waiver names the requirements of the network rule that do not apply to a protocol.
type Waiver struct {
	Login bool `json:"login,omitempty"`
	TLS   bool `json:"tls,omitempty"`
	ACLs  bool `json:"acls,omitempty"`
}

var waiveAll = Waiver{Login: true, TLS: true, ACLs: true}

// Waivers has the Waiver of each protocol.
type Waivers map[string]Waiver

// Add extends the waiver of a protocol.
func (ws Waivers) Add(protocol string, w Waiver) {
	old := ws[protocol]
	if w = (Waiver{old.Login || w.Login, old.TLS || w.TLS, old.ACLs || w.ACLs}); w != (Waiver{}) {
		ws[protocol] = w
	}
}

// OnNetwork reports whether any waiver applies to clients on other machines.
func (ws Waivers) OnNetwork() bool {
	_, proxy := ws[Proxy]
	return len(ws) > 1 || (len(ws) == 1 && !proxy)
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

// Unmigrated returns the waivers of a node in an upgraded cluster that has not stored its
// Inheritance yet. Only the node's own settings apply then, as on the members that still run the
// earlier release. httpLogin is the one such setting that no server enforces by itself.
func Unmigrated(httpLogin bool) Waivers {
	ws := Waivers{Kafka: waiveAll, ZooKeeper: waiveAll, MQTT: waiveAll}
	if !httpLogin {
		ws[HTTP], ws[SchemaRegistry], ws[Proxy] = waiveAll, waiveAll, waiveAll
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
			ws.Add(Proxy, waiveAll)
		}
		if !l.OnNetwork() {
			continue
		}
		rule := bare.For(l.Port, false)
		w := Waiver{
			Login: rule.Authentication == Required && l.Authentication != Required,
			TLS:   rule.TLS == Required && l.TLS != Required,
		}
		if l.Service == Kafka || l.Service == MQTT {
			w.ACLs = rule.ACLs == Required && l.ACLs != Required
		}
		ws.Add(l.Protocol, w)
	}
	return ws
}
