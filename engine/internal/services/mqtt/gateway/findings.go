package gateway

import (
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"cairn/engine/doctor"
	"cairn/engine/internal/auth/policy"
	"cairn/engine/internal/plural"
)

const (
	// This node has refused MQTT clients in the last 15 minutes, for their TLS handshake, CONNECT
	// packet, login or web page.
	codeRefused doctor.Code = "mqtt-logins-refused"
	// This node has refused MQTT clients in the last 15 minutes, because it has too many.
	codeFull doctor.Code = "mqtt-connections-full"
	// MQTT ACLs exist, but have no effect.
	codeUnenforced doctor.Code = "mqtt-acls-unenforced"
	// This node cannot read an MQTT ACL, and so ignores all that allow an operation.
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
	refusedHandshake:   {"handshake", "its TLS handshake failed, so check its clock and that it trusts `cairn cluster ca`"},
	refusedProtocol:    {"protocol", "it sent no valid CONNECT packet; the log has the reason"},
}

// refusal counts the refusals for one reason, and describes the latest.
type refusal struct {
	count int64
	at    time.Duration
	from  net.Addr
}

type refusals struct {
	mu       sync.Mutex // protects byReason; no other lock is taken while it is held
	byReason [len(reasons)]refusal
}

func (r *refusals) add(why reason, from net.Addr, now time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.byReason[why] = refusal{r.byReason[why].count + 1, now, from}
}

func (r *refusals) snapshot() [len(reasons)]refusal {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byReason
}

func (g *gateway) writeMetrics(w io.Writer) {
	if len(g.cfg.Listen) == 0 {
		return
	}
	for why, r := range g.refusals.snapshot() { // an error means that the client has disconnected
		_, _ = fmt.Fprintf(w, "%s{reason=%q} %d\n", "cairn_mqtt_logins_refused_total", reasons[why].label, r.count)
	}
}

func (g *gateway) findings() (all []doctor.Finding) {
	report := func(grade doctor.Grade, code doctor.Code, format string, args ...any) {
		all = append(all, doctor.Finding{Grade: grade, Code: code, Text: fmt.Sprintf(format, args...)})
	}
	for why, r := range g.refusals.snapshot() {
		switch count := plural.Count(r.count, "MQTT connection"); {
		case r.count == 0 || g.now()-r.at > refusalAgeMax:
		case reason(why) == refusedLimit:
			report(doctor.Bad, codeFull, "refused %s since the start, at the limit of %d; %s", count, g.connectionsMax, reasons[why].text)
		default:
			report(doctor.Note, codeRefused, "refused %s since the start, the latest from %s: %s", count, r.from, reasons[why].text)
		}
	}
	p, _ := g.env.Security.Effective()
	switch valid, unreadable := g.authorizer.Count(); {
	case unreadable > 0:
		report(doctor.Bad, codeUnreadable, "cannot read %s, so only admins pass the ACL check; upgrade this node", plural.Count(unreadable, "MQTT ACL"))
	case valid > 0 && p.Final().ACLs != policy.Required:
		report(doctor.Note, codeUnenforced, "the cluster has %s, but ACLs are not enforced; run `cairn security enable`", plural.Count(valid, "MQTT ACL"))
	}
	return all
}
