package services_test

import (
	"bufio"
	"fmt"
	"net/http"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/node"
)

// With a commit interval, the number of concurrent requests limits the rate of HTTP producers.
func TestSmallWritesDoNotWaitForEachOther(t *testing.T) {
	t.Parallel()
	smallest := limits.Derive(limits.MemoryMin)
	c := newCluster(t, clusterOptions{Configure: func(_ int, cfg *node.Config, _ *node.Deps) { cfg.Limits = smallest }})
	h := c.owner()
	topic, path := h.newTopic(1, nil)
	var pending []func(string, int)
	for range limits.ServicesOf(smallest).SmallWritesMax - 1 {
		conn := must(h.dial(t.Context(), "", ""))(t)
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(timeout))
		reader := bufio.NewReader(conn)
		send := func(text string, want int) {
			must(fmt.Fprint(conn, text))(t)
			if got := must(http.ReadResponse(reader, nil))(t).StatusCode; got != want {
				t.Fatalf("with %d requests in progress: status %d, want %d", len(pending), got, want)
			}
		}
		// The node asks for the body once the request has its slot.
		send("POST /api/v1/topics/"+topic+"/value HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"+
			"Content-Length: 1\r\nExpect: 100-continue\r\n\r\n", http.StatusContinue)
		pending = append(pending, send)
	}
	h.do("GET", path, nil).want(200)
	for _, send := range pending {
		send("7", http.StatusOK)
	}
}
