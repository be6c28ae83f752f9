package kafkaserver

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestApiVersionsDetectsAnotherNode(t *testing.T) {
	for i, c := range []struct {
		cluster *string
		node    int32
		want    *kerr.Error
	}{
		{nil, -1, nil}, {new("ours"), 1, nil}, {nil, 1, kerr.InvalidRequest}, {new("ours"), -1, kerr.InvalidRequest},
		{new("ours"), 2, kerr.RebootstrapRequired}, {new("theirs"), 1, kerr.RebootstrapRequired},
	} {
		req := &kmsg.ApiVersionsRequest{Version: 5, ClientSoftwareName: "a", ClientSoftwareVersion: "1", ClusterID: c.cluster, NodeID: c.node}
		if got := checkApiVersions(req, "ours", 1); got != c.want {
			t.Errorf("case %d: got %v, want %v", i, got, c.want)
		}
	}
}
