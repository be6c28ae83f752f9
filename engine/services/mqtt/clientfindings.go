package mqtt

import (
	"fmt"
	"strings"

	"cairn/engine/base/plural"
	"cairn/engine/control/doctor"
	"cairn/engine/services/mqtt/hub"
	"cairn/engine/services/mqtt/server"
)

const (
	// Connections with the same MQTT client ID have disconnected each other at least five times,
	// less than five minutes apart. It is bad if they alternate between addresses, or after 20
	// takeovers less than 10 s apart. Otherwise the cause may be one device that reconnects without
	// closing its old connection. Grade: note or bad.
	codeConflict doctor.Code = "mqtt-client-id-conflict"
	// The MQTT server uses 80 % of a limit: for sessions, queues, retained messages, its log or a
	// node's connections. The finding names the largest consumer of that limit. Grade: note.
	codeNearLimit doctor.Code = "mqtt-limit-near"
)

// conflictFindings takes the conflicts in the order of hub.Status.
func conflictFindings(conflicts []server.Conflict) []doctor.Finding {
	if len(conflicts) == 0 {
		return nil
	}
	var parts []string
	for _, c := range conflicts[:min(len(conflicts), namesShown)] {
		parts = append(parts, fmt.Sprintf("%.128q (%s, from %s)", c.ClientID, plural.Count(c.Takeovers, "takeover"), strings.Join(c.Hosts, " and ")))
	}
	if more := len(conflicts) - len(parts); more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	f := doctor.Finding{Grade: doctor.Bad, Code: codeConflict, Subject: "cluster"}
	f.Text = "MQTT connections with the same client ID keep closing each other: " + strings.Join(parts, ", ") + "; give each device its own ID"
	if !conflicts[0].Certain {
		f.Grade, f.Text = doctor.Note, f.Text+", unless this is one device that reconnects without closing its connection"
	}
	return []doctor.Finding{f}
}

var nearLimitTexts = map[hub.Resource]struct{ limit, advice string }{
	hub.ResourceSessions:    {"its memory for sessions", "delete unused sessions or raise --memory"},
	hub.ResourceQueues:      {"its memory for queued messages", "delete unused sessions or raise --memory"},
	hub.ResourceRetained:    {"its limit of retained messages", "delete retained messages or raise --memory"},
	hub.ResourceLog:         {"its log", "delete unused sessions, and check that its sources and bridges run"},
	hub.ResourceConnections: {"this node's limit of connections", "raise --memory"},
}

// nearFindings returns at most one finding. The empty subject is this node.
func nearFindings(subject string, limits ...server.NearLimit) []doctor.Finding {
	var parts []string
	for _, l := range limits {
		texts, known := nearLimitTexts[l.Resource]
		if !known { // the hub has a later release
			continue
		}
		part := fmt.Sprintf("%d %% of %s", l.Percent, texts.limit)
		if len(l.Largest) > 0 {
			part += ", most of all for " + strings.Join(l.Largest, " and ")
		}
		parts = append(parts, part+", so "+texts.advice)
	}
	if len(parts) == 0 {
		return nil
	}
	return []doctor.Finding{{Grade: doctor.Note, Code: codeNearLimit, Subject: subject, Text: "the MQTT server uses " + strings.Join(parts, "; it uses ")}}
}
