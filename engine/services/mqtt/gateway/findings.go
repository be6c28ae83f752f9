package gateway

import (
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"cairn/engine/auth/policy"
	"cairn/engine/base/plural"
	"cairn/engine/control/doctor"
	"cairn/engine/services/mqtt/acls"
)

const (
	// This node has refused MQTT clients in the last 15 minutes, because of a failed TLS handshake,
	// an invalid CONNECT packet, a failed login or a WebSocket origin that is not allowed. Grade:
	// note.
	codeRefused doctor.Code = "mqtt-logins-refused"
	// This node has refused MQTT clients in the last 15 minutes, because it has too many. Grade: bad.
	codeFull doctor.Code = "mqtt-connections-full"
	// MQTT ACLs exist, but have no effect. Grade: note.
	codeUnenforced doctor.Code = "mqtt-acls-unenforced"
	// This node cannot read an MQTT ACL, and so ignores all ACLs that allow an operation. Grade:
	// bad.
	codeUnreadable doctor.Code = "mqtt-acls-unreadable"
)

// refusalAgeMax is how long a refusal remains a finding.
const refusalAgeMax = 15 * time.Minute

// reason says why a client was refused.
type reason int

const (
	refusedCredentials reason = iota
	refusedPolicy
	refusedOrigin
	refusedLimit
	refusedHandshake
	refusedProtocol
)

var reasons = [...]struct{ label, text string }{
	refusedCredentials: {"credentials", "its password or certificate was invalid, or it sent an admin's password without TLS"},
	refusedPolicy:      {"policy", "it lacked the required login or TLS"},
	refusedOrigin:      {"origin", "its web page is not listed in mqtt-origins"},
	refusedLimit:       {"limit", "raise --memory"},
	refusedHandshake:   {"handshake", "its TLS handshake failed"},
	refusedProtocol:    {"protocol", "it sent no valid CONNECT packet; the log has the reason"},
}

// refusal counts the refusals for one reason and cause, and describes the latest.
type refusal struct {
	why   reason
	cause string // continues the reason's text; one of a few constants
	count int64
	at    time.Duration
	from  net.Addr
}

type refusals struct {
	mu  sync.Mutex // protects all; no other lock is taken while it is held
	all []refusal
}

func (r *refusals) add(why reason, from net.Addr, now time.Duration) { r.addCause(why, "", from, now) }

// addCause keeps causes apart, so that a frequent one does not hide the others.
func (r *refusals) addCause(why reason, cause string, from net.Addr, now time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.all, func(old refusal) bool { return old.why == why && old.cause == cause })
	if i < 0 {
		i, r.all = len(r.all), append(r.all, refusal{})
	}
	r.all[i] = refusal{why, cause, r.all[i].count + 1, now, from}
}

func (r *refusals) snapshot() []refusal {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.all)
}

func (g *gateway) writeMetrics(w io.Writer) {
	if len(g.cfg.Listen) == 0 {
		return
	}
	var counts [len(reasons)]int64
	for _, r := range g.refusals.snapshot() {
		counts[r.why] += r.count
	}
	for why, count := range counts { // an error means that the client has disconnected
		_, _ = fmt.Fprintf(w, "%s{reason=%q} %d\n", "cairn_mqtt_logins_refused_total", reasons[why].label, count)
	}
}

func (g *gateway) findings() (all []doctor.Finding) {
	report := func(grade doctor.Grade, code doctor.Code, format string, args ...any) {
		all = append(all, doctor.Finding{Grade: grade, Code: code, Text: fmt.Sprintf(format, args...)})
	}
	for _, r := range g.refusals.snapshot() {
		switch count := plural.Count(r.count, "MQTT connection"); {
		case g.now()-r.at > refusalAgeMax:
		case r.why == refusedLimit:
			report(doctor.Bad, codeFull, "refused %s since the start, at the limit of %d; %s", count, g.connectionsMax, reasons[r.why].text)
		default:
			report(doctor.Note, codeRefused, "refused %s since the start, the latest from %s: %s", count, r.from, reasons[r.why].text+r.cause)
		}
	}
	access := g.env.Security.Access()
	switch valid, unreadable := g.authorizer.Count(); {
	case unreadable > 0:
		report(doctor.Bad, codeUnreadable, "cannot read %s, so only admins pass the ACL check; upgrade this node", plural.Count(unreadable, "MQTT ACL"))
	case valid > 0 && access.Policy.ACLs != policy.Transition && !acls.Enforced(g.env, g.server):
		report(doctor.Note, codeUnenforced, "the cluster has %s, but ACLs are not enforced for this node's clients; %s", plural.Count(valid, "MQTT ACL"), enforcementRemedy(access))
	}
	return slices.Concat(all, certificateFindings(g.keys, g.env.Clock.Now().Wall), g.ignoredFindings())
}

func enforcementRemedy(a *policy.Access) string {
	switch {
	case a.Policy.Active():
		return "the security policy leaves them out: run `cairn security enable`"
	case a.Opens(policy.MQTT):
		return "the setting anonymous, or mqtt-login = \"optional\", opens MQTT: remove it, or run `cairn security enable`"
	case a.Inherited[policy.MQTT].ACLs:
		return "run `cairn security access end` for clients on other machines, or `cairn security enable` for all"
	}
	return "they apply to clients on other machines, and after `cairn security enable` to all"
}
