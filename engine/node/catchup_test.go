package node

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The first node that is back after a power cut does not know yet which topics there are. It must
// not say that there are none.
func TestClientsWaitUntilTheNodeKnowsItsTopics(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s, _ := threeBrokersWritten(t, 1, 1)
	for id := uint64(1); id <= 3; id++ {
		s.stop(id)
	}
	s.open(1)
	c, err := kgo.NewClient(kgo.SeedBrokers(s.configs[1].Kafka.Listen), kgo.AlwaysRetryEOF())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	response := make(chan error, 1)
	go func() {
		m, err := kadm.NewClient(c).Metadata(t.Context(), "t")
		response <- errors.Join(err, m.Topics["t"].Err)
	}()
	select {
	case err := <-response:
		t.Fatalf("answered without the others: %v", err)
	case <-time.After(500 * time.Millisecond):
	}
	s.open(2)
	s.open(3)
	if err := <-response; err != nil {
		t.Error(err)
	}
}
