package services_test

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"

	v1 "cairn/engine/api"
	goclient "cairn/engine/api/client"
	"cairn/platform/unixsocket"
)

func TestTheGoClient(t *testing.T) {
	c := securedCluster(t)
	_, topic := c.owner().newTopic(1, nil)
	c.owner().produceNumbers(topic, 0, 5)
	address := fmt.Sprint("http://127.0.0.1:", c.node(1).Addresses()["http"].(*net.TCPAddr).Port)
	for _, cfg := range []goclient.Config{{URL: address, User: "admin", Password: password}, {Socket: unixsocket.Path(c.data(1))}} {
		n := must(goclient.New(cfg))(t)
		if !must(n.Cluster(t.Context()))(t).Quorum || len(must(n.Doctor(t.Context()))(t).Findings) == 0 {
			t.Error("the status is empty")
		}
		var offsets []v1.Int64
		err := goclient.List(t.Context(), n, topic+"/records?limit=2", func(r *v1.Record) error { offsets = append(offsets, r.Offset); return nil })
		if err != nil || !slices.Equal(offsets, []v1.Int64{0, 1, 2, 3, 4}) {
			t.Error(offsets, err)
		}
	}
	_, err := must(goclient.New(goclient.Config{URL: address}))(t).Cluster(t.Context())
	if p, ok := errors.AsType[*v1.Problem](err); !ok || p.Code != "unauthenticated" {
		t.Error(err)
	}
}
