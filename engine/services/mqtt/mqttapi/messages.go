package mqttapi

import (
	"context"
	"net"
	"net/http"
	"slices"
	"unicode/utf8"

	v1 "cairn/engine/api"
	"cairn/engine/auth"
	"cairn/engine/auth/policy"
	"cairn/engine/servicekit/route"
	"cairn/engine/services/mqtt/packet"
	"cairn/engine/services/mqtt/server"
)

// retainedPerLine limits the messages in one line of the list of retained messages.
const retainedPerLine = 1000

// Selection is the parameters of a stream of messages.
type Selection struct {
	Filter   string `query:"filter" default:"#" doc:"An MQTT topic filter. In a URL, write # as %23 and + as %2B."`
	Truncate int32  `query:"truncate" minimum:"0" doc:"Cut payloads to this many bytes. Default: do not cut."`
}

type tailInput struct {
	Selection
	Retained bool `query:"retained" doc:"Start with the retained messages."`
}

func (r routes) publish(ctx context.Context, in *struct{ Body v1.MQTTPublish }) (none route.None, _ error) {
	who, err := r.identityOf(route.CallerOf(ctx))
	if err != nil {
		return none, err
	}
	m := server.Message{Topic: in.Body.Topic, QoS: 1, Retain: in.Body.Retain}
	if in.Body.QoS != nil {
		m.QoS = byte(*in.Body.QoS)
	}
	if m.Payload, err = in.Body.Payload.Decode(); err != nil {
		return none, err
	}
	properties := packet.Metadata{ContentType: in.Body.ContentType}
	if m.Properties, err = properties.Encode(); err != nil {
		return none, route.Invalid("content_type: %v", err)
	}
	return none, problemOf(r.server.Publish(ctx, who, m))
}

func (r routes) listRetained(ctx context.Context, in *Selection, out *route.Stream[v1.MQTTEvent]) error {
	who, err := r.identityOf(route.CallerOf(ctx))
	if err != nil {
		return err
	}
	for after := ""; ; {
		messages, more, err := r.server.Retained(ctx, who, in.Filter, after, retainedPerLine)
		if err == nil {
			err = in.send(out, messages, 0)
		}
		if err != nil || !more || len(messages) == 0 {
			return problemOf(err)
		}
		after = messages[len(messages)-1].Topic
	}
}

func (r routes) tail(ctx context.Context, in *tailInput, out *route.Stream[v1.MQTTEvent]) error {
	who, err := r.identityOf(route.CallerOf(ctx))
	if err != nil {
		return err
	}
	return problemOf(r.server.Tap(ctx, who, []string{in.Filter}, in.Retained, func(messages []server.Message, skipped int64) error {
		return in.send(out, messages, skipped)
	}))
}

func (s *Selection) send(out *route.Stream[v1.MQTTEvent], messages []server.Message, skipped int64) error {
	if err := out.Send(v1.MQTTEvent{Messages: route.Convert(messages, s.messageOf), Skipped: route.Int64(skipped)}); err != nil {
		return err
	}
	return out.Flush()
}

func (s *Selection) messageOf(m server.Message) v1.MQTTMessage {
	payload := m.Payload
	if n := int(s.Truncate); payload == nil {
		payload = []byte{}
	} else if n > 0 && n < len(payload) {
		for text := utf8.Valid(payload); text && !utf8.RuneStart(payload[n]); { // text stays text
			n--
		}
		payload = payload[:n]
	}
	return v1.MQTTMessage{
		Topic: m.Topic, Payload: *route.NewBytes(payload), Size: int32(len(m.Payload)), QoS: int32(m.QoS), Retain: m.Retain,
		ContentType: m.Properties.Decode().ContentType, TimestampMs: route.Int64(m.Time),
	}
}

// identityOf returns the caller as the server sees it. It refuses a caller whom no MQTT listener of
// this node would accept, so that an open HTTP port does not expose a restricted MQTT port.
func (r routes) identityOf(c *route.Caller) (server.Identity, error) {
	access := r.env.Security.Access()
	who := server.Identity{User: c.Name(), Address: c.Host().String(), Owner: c.Owner, NetworkRule: !c.Local() && !access.Opens(policy.MQTT)}
	refusal := access.For(policy.Port{Protocol: policy.MQTT}, c.Local()).Check(c.User != nil, c.Confidential())
	switch {
	case c.Role == auth.Admin || !r.server.InUse():
	case refusal != nil:
		return who, route.Errorf(http.StatusForbidden, "no_listener", "MQTT refuses the caller: %v", refusal)
	case c.User == nil && r.config.Login:
		return who, route.Errorf(http.StatusForbidden, "no_listener", "this node requires a login for MQTT; create a user with `cairn user create`")
	case !slices.ContainsFunc(r.config.Listen, func(address string) bool { return reaches(c, address) }):
		return who, route.Errorf(http.StatusForbidden, "no_listener", "this node does not listen for MQTT at the address that the caller has used; use another node, or log in as an admin")
	}
	return who, nil
}

// reaches reports whether a caller could connect to a listen address.
func reaches(c *route.Caller, address string) bool {
	host, _, _ := net.SplitHostPort(address) // the node has validated it
	ip := net.ParseIP(host)
	if ip == nil && host != "" { // a name may stand for any interface
		return c.Local()
	}
	return c.Reaches(&net.TCPAddr{IP: ip})
}
