package uplink

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
)

func TestOnlyLastingFailuresAreFindings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &stream{topic: &topic{name: "t"}}
		r := &runner{state: &state{}, target: targetCluster{&delivery.Cluster{Idempotent: true}}, streams: []*stream{s}}
		r.notes = []task.Finding{sourceFinding("new", kerr.LeaderNotAvailable), sourceFinding("secret", kerr.TopicAuthorizationFailed)}
		for _, want := range []int{1, 3} {
			r.link.undiscovered.Observe(true)
			for range failuresShown {
				r.failed(s, kerr.NotLeaderForPartition, false)
			}
			if found := r.findings(); len(found) != want {
				t.Errorf("want %d findings, got %v", want, found)
			}
			time.Sleep(task.Grace) // virtual time
		}
	})
}
