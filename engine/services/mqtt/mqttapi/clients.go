package mqttapi

import (
	"context"
	"encoding/base64"
	"errors"
	"net/http"

	v1 "cairn/engine/api"
	"cairn/engine/servicekit/route"
	"cairn/engine/services/mqtt/server"
)

type clientsInput struct {
	route.PageRequest
	ID        string `query:"id" doc:"Only the client with this ID, with up to 1,000 of its subscriptions instead of 20."`
	Search    string `query:"search" maxLength:"1000" doc:"Only clients with this text in their ID. The total ignores it."`
	Connected bool   `query:"connected" doc:"Leave out the sessions of absent clients."`
	Gone      bool   `query:"gone" doc:"Add the recent clients whose sessions have ended. The total ignores them."`
}

// listClients lets the hub paginate, because all sessions together can exceed a request's memory.
func (r routes) listClients(ctx context.Context, in *clientsInput) (page route.Page[v1.MQTTClient], _ error) {
	after, err := base64.RawURLEncoding.DecodeString(in.After)
	if err != nil {
		return page, route.Invalid("the parameter after must be the value of next in the previous page")
	}
	status, err := r.server.Status(ctx)
	if err != nil {
		return page, problemOf(err)
	}
	if page.Total = int32(status.Sessions); in.Connected {
		page.Total = int32(status.Connections)
	}
	clients, more, err := r.server.Clients(ctx, server.ClientQuery{ID: in.ID, Contains: in.Search, After: string(after), ConnectedOnly: in.Connected, WithGone: in.Gone, Limit: int(in.Limit)})
	if page.Items = route.Convert(clients, clientOf); more && len(clients) > 0 {
		page.Next = base64.RawURLEncoding.EncodeToString([]byte(clients[len(clients)-1].ID))
	}
	return page, problemOf(err)
}

func clientOf(c server.Client) v1.MQTTClient {
	return v1.MQTTClient{
		ID: c.ID, User: c.User, Connected: c.Connected, Persistent: c.Persistent, Address: c.Address, Node: c.Node,
		Version: map[byte]string{3: "3.1", 4: "3.1.1", 5: "5"}[c.Version], Queued: route.Int64(c.Queued), Dropped: route.Int64(c.Dropped),
		Gone: c.Gone, ConnectedMs: route.Int64(c.ConnectedAt), DisconnectedMs: route.Int64(c.Left.At), DisconnectReason: c.Left.Reason.String(),
		KeepAliveSeconds: int32(c.KeepAlive),
		Subscriptions: route.Convert(c.Subscriptions, func(s server.Subscription) v1.MQTTSubscription {
			return v1.MQTTSubscription{Filter: s.Filter, QoS: int32(s.QoS)}
		}),
	}
}

// disconnectInput has the ID in the query, because a client may call itself "..".
type disconnectInput struct {
	ID      string `query:"id" required:"true" minLength:"1" doc:"The client's ID."`
	Session bool   `query:"session" doc:"Also delete the client's subscriptions and queued messages."`
}

func (r routes) disconnect(ctx context.Context, in *disconnectInput) (route.None, error) {
	err := r.server.Disconnect(ctx, in.ID, in.Session)
	if errors.Is(err, server.ErrNotFound) {
		err = route.Errorf(http.StatusNotFound, "mqtt_client_not_found", "there is no MQTT client %.200q", in.ID)
	}
	return route.None{}, problemOf(err)
}
