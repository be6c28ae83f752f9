package connecttest_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"cairn/engine/node/connecttest"
	"cairn/engine/services/connect"
)

func (s *site) deleteInput() {
	admin := kadm.NewClient(s.Kafka(1))
	s.check(admin.DeleteTopic(s.t.Context(), "in"))
	connecttest.Eventually(s.t, "the input's name is free", func() bool {
		results, err := admin.ValidateCreateTopics(s.t.Context(), 1, 1, nil, "in")
		return err == nil && results.Error() == nil
	})
}

// backUpInput returns a function that replaces the input with its present records.
func (s *site) backUpInput() (restore func()) {
	backup := s.post("/api/v1/backup?unencrypted=true", "application/json", []byte("{}"))
	return func() {
		s.deleteInput()
		s.post("/api/v1/restore/topic?topic=in&as=in", "application/octet-stream", backup)
	}
}

func TestTasksContinueARestoredTopic(t *testing.T) {
	s := newSite(t)
	restore := s.backUpInput()
	s.produce("3")
	s.want("1 2 3", "1 2 3")
	restore() // the positions are beyond its end
	s.produce("3 4")
	s.want("1 2 3 3 4", "1 2 3 3 4")

	s.deleteInput()
	s.createInput() // as a producer does
	s.produce("5")
	s.want("1 2 3 3 4 5", "1 2 3 3 4 5")
	s.Stop(1)
	s.Open(1)
	restore()
	s.produce("6")
	s.want("1 2 3 3 4 5 6", "1 2 3 3 4 5 6")
}

func TestTasksReadTheBacklogOfARestoredTopic(t *testing.T) {
	s := newSite(t)
	s.set(connect.Paused)
	s.produce("3 4")
	restore := s.backUpInput()
	s.produce("5")
	restore()
	s.backUpInput()() // the tasks never see the topic in between
	s.produce("6")
	s.set(connect.Running)
	s.want("1 2 3 4 6", "1 2 3 4 6")
	s.wantIncident("input-deleted", 1)
}
