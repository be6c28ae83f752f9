package nodeapi

import (
	"context"
	"errors"
	"net/http"

	"cairn/engine/broker"
	"cairn/engine/control/metastore"
	"cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/route"
)

// acknowledgeAttempts limits the retries while nodes keep reporting new deletions.
const acknowledgeAttempts = 5

func (n *routes) addTrimRoutes(t *api.Table) {
	api.Handle(t, api.Route{
		ID: "acknowledgeTrims", Method: http.MethodPost, Path: "/trims/acknowledge", Tag: "Nodes", Access: api.Admins,
		Summary: "Clear the findings about records that nodes have deleted early",
	}, n.acknowledgeTrims)
}

func (n *routes) acknowledgeTrims(context.Context, *struct{}) (api.None, error) {
	if n.Broker == nil {
		return api.None{}, api.WithStatus(http.StatusNotImplemented, errNoKafka)
	}
	topics, _ := broker.TopicsOf(n.Broker)
	err := catalog.ErrBadVersion
	for attempt := 0; attempt < acknowledgeAttempts && errors.Is(err, catalog.ErrBadVersion); attempt++ {
		err = metastore.Await(topics.AcknowledgeTrims)
	}
	if err != nil {
		return api.None{}, api.WithStatus(http.StatusServiceUnavailable, err)
	}
	return api.None{}, nil
}
