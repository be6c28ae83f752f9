package importapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"

	v1 "cairn/engine/api"
	"cairn/engine/servicekit/route"
	"cairn/engine/services/mqtt/packet"
	"cairn/engine/services/mqtt/server"
)

// importer publishes the imported messages. No client can have its ID, which has a control character.
var importer = server.Identity{Owner: true, ClientID: "\x01import"}

func (r routes) listRetained(ctx context.Context, _ *struct{}, out *route.Stream[v1.MQTTImportMessages]) error {
	for after := ""; ; {
		page, more, err := r.server.Retained(ctx, importer, "", after, 0)
		if err == nil {
			err = out.Send(v1.MQTTImportMessages{Messages: route.Convert(page, exported)})
		}
		if err != nil || !more || len(page) == 0 {
			return problemOf(err)
		}
		after = page[len(page)-1].Topic
	}
}

// importRetained stores a new topic's message as a restore does: it is not recorded, and the hub
// skips it if a client has been faster. A change to an imported message is published like any other.
func (r routes) importRetained(ctx context.Context, in *struct{ Body v1.MQTTImportMessages }) (none route.None, _ error) {
	var messages []server.Message
	for i := range in.Body.Messages {
		m, err := imported(&in.Body.Messages[i])
		if err != nil {
			return none, route.Invalid("the message for %.200q: %v", m.Topic, err)
		}
		old, _, err := r.server.Retained(ctx, importer, m.Topic, "", 1)
		switch {
		case err != nil:
			return none, problemOf(err)
		case len(old) == 0 && len(m.Payload) > 0:
			m.Restored, m.Time = true, r.env.Clock.Now().UnixMilli()
			messages = append(messages, m)
		case len(old) > 0 && old[0].ClientID == importer.ClientID:
			if len(m.Payload) == 0 {
				m.QoS = 1 // so that the deletion is committed before the response
			}
			messages = append(messages, m)
		}
	}
	return none, problemOf(r.server.Publish(ctx, importer, messages...))
}

func imported(in *v1.MQTTImportMessage) (server.Message, error) {
	m := server.Message{Topic: in.Topic, QoS: byte(in.QoS), Retain: true, Expiry: uint32(in.ExpirySeconds), ClientID: importer.ClientID}
	if in.ExpirySeconds < 0 || in.ExpirySeconds > math.MaxUint32 {
		return m, fmt.Errorf("expiry_seconds is %d, want 0 to %d", in.ExpirySeconds, uint32(math.MaxUint32))
	}
	metadata := packet.Metadata{UTF8: in.UTF8, ContentType: in.ContentType, ResponseTopic: in.ResponseTopic}
	for _, p := range in.UserProperties {
		metadata.User = append(metadata.User, packet.UserProperty(p))
	}
	var errs [3]error
	m.Payload, errs[0] = in.Payload.Decode()
	metadata.CorrelationData, errs[1] = in.CorrelationData.Decode()
	m.Properties, errs[2] = metadata.Encode()
	return m, cmp.Or(cmp.Or(errs[:]...), server.CheckMessage(&m))
}

func exported(m server.Message) v1.MQTTImportMessage {
	metadata := m.Properties.Decode()
	out := v1.MQTTImportMessage{
		Topic: m.Topic, Payload: *route.NewBytes(append([]byte{}, m.Payload...)), QoS: int32(m.QoS), ExpirySeconds: route.Int64(m.Expiry),
		UTF8: metadata.UTF8, ContentType: metadata.ContentType, ResponseTopic: metadata.ResponseTopic,
		CorrelationData: route.NewBytes(metadata.CorrelationData), Imported: m.ClientID == importer.ClientID,
	}
	for _, p := range metadata.User {
		out.UserProperties = append(out.UserProperties, v1.MQTTUserProperty(p))
	}
	return out
}

func problemOf(err error) error {
	switch {
	case errors.Is(err, server.ErrUnavailable):
		return route.WithStatus(http.StatusServiceUnavailable, err)
	case errors.Is(err, server.ErrDisabled):
		return route.WithStatus(http.StatusNotImplemented, err)
	case errors.Is(err, server.ErrInvalid):
		return route.Invalid("%v", err)
	}
	return route.ChangeProblem(err)
}
