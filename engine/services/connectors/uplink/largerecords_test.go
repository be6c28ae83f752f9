package uplink_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// outgrowTarget copies a record that only the source topic's limit allows, and then a small one.
func (s *scene) outgrowTarget(t *testing.T) (large string, _ *link) {
	s.edge.create(s.topic, 1, "max.message.bytes", "8388608")
	s.center.create(s.target, 1)
	large = noise(1, 2_000_000)[0]
	producer := s.edge.newClient(kgo.ProducerBatchMaxBytes(4_000_000))
	must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: s.topic, Value: []byte(large)}).First())(t)
	s.edge.produce(s.topic, "b")
	return large, s.start(nil, nil)
}

func TestRecordsAboveTheTargetsDefaultLimit(t *testing.T) {
	runScenes(t, map[string]func(*testing.T, *scene){
		"raised": func(t *testing.T, s *scene) {
			large, l := s.outgrowTarget(t)
			l.await(func(st status) bool { return st.Sent+st.Dead == 2 })
			s.center.want(s.target, large, "b")
		},
		"denied": func(t *testing.T, s *scene) {
			s.proxy.set(func() {
				s.proxy.intercept = func(req kmsg.Request) kmsg.Response {
					if _, ok := req.(*kmsg.IncrementalAlterConfigsRequest); !ok {
						return nil
					}
					return &kmsg.IncrementalAlterConfigsResponse{Resources: []kmsg.IncrementalAlterConfigsResponseResource{
						{ErrorCode: kerr.TopicAuthorizationFailed.Code, ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: s.target},
					}}
				}
			})
			_, l := s.outgrowTarget(t)
			l.await(sent(1))
			if got := fmt.Sprintf("%s", s.edge.read("dead." + s.topic)[0].Headers); !strings.Contains(got, "raise its max.message.bytes in the target") {
				t.Errorf("the dead letter has the headers %s", got)
			}
		},
	})
}
