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

func (n *routes) addTrimRoutes(t *route.Table) {
	route.Handle(t, route.Route{
		ID: "acknowledgeTrims", Method: http.MethodPost, Path: "/trims/acknowledge", Tag: "Nodes", Access: route.Admins,
		Summary: "Clear the findings about records that nodes have deleted early",
	}, n.acknowledgeTrims)
}

func (n *routes) acknowledgeTrims(context.Context, *struct{}) (route.None, error) {
	if n.Broker == nil {
		return route.None{}, route.WithStatus(http.StatusNotImplemented, errNoKafka)
	}
	topics, _ := broker.TopicsOf(n.Broker)
	err := catalog.ErrBadVersion
	for attempt := 0; attempt < acknowledgeAttempts && errors.Is(err, catalog.ErrBadVersion); attempt++ {
		err = metastore.Await(topics.AcknowledgeTrims)
	}
	if err != nil {
		return route.None{}, route.WithStatus(http.StatusServiceUnavailable, err)
	}
	return route.None{}, nil
}
