//go:build connectors

package connectors

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"

	"cairn/test/harness"
)

// cairn is killed while the server handles a request, so it never learns the result. A server that
// honors Idempotency-Key still gets each record exactly once.
func TestHTTPSinkThroughKills(t *testing.T) {
	const rounds, each = 4, 2000
	var mu sync.Mutex // protects the next three
	var values []string
	keys, repeats := map[string]bool{}, 0
	stalled := make(chan struct{}, rounds)
	server := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var records []struct{ Value string }
		if json.NewDecoder(r.Body).Decode(&records) != nil {
			return
		}
		mu.Lock()
		key, stall := r.Header.Get("Idempotency-Key"), false
		if keys[key] {
			records, repeats = nil, repeats+1
		}
		keys[key] = true
		for _, record := range records {
			values = append(values, record.Value)
			stall = stall || len(values)%each == 0 // the last batch of a round, which is not full
		}
		mu.Unlock()
		if stall {
			stalled <- struct{}{}
			<-r.Context().Done()
		}
	}))
	t.Cleanup(server.Close)
	n := startNode(t, "")
	n.CLI("topic", "create", "out", "--partitions", "1")
	n.CLI("connect", "create", "hook", "--type", "http-sink", "url="+server.URL, "topics=out", "batch.max.records=300", "linger.ms=0",
		"ssl.truststore.certificates="+string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	n.produceAll(recordsWith("out", decimals(0, each))...)
	for round := 1; round <= rounds; round++ {
		harness.Eventually(t, "the round's last request", func() error {
			if len(stalled) < round {
				return fmt.Errorf("round %d", round)
			}
			return nil
		})
		if round < rounds { // the repeated request must not take these along
			n.produceAll(recordsWith("out", decimals(round*each, (round+1)*each))...)
		}
		n.Cluster.Kill()
		n.Cluster.Start()
	}
	harness.Eventually(t, "each record once", func() error {
		mu.Lock()
		defer mu.Unlock()
		if !slices.Equal(values, decimals(0, rounds*each)) || repeats < rounds {
			return fmt.Errorf("%d values and %d repeated requests", len(values), repeats)
		}
		return nil
	})
}
