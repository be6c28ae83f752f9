package client_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"

	"cairn/engine/api/client"
)

// The program in engine/api/example does more, with a real node.
func Example() {
	standIn := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"items":[{"name":"cloud","state":"RUNNING","tasks":[{"counters":{"backlog_records":"12"}}]}]}`)
	}))
	defer standIn.Close()

	node, err := client.New(client.Config{URL: standIn.URL})
	if err != nil {
		log.Fatal(err)
	}
	connectors, err := node.Connectors(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	for _, c := range connectors {
		for _, task := range c.Tasks {
			fmt.Println(c.Name, c.State, task.Counters.BacklogRecords)
		}
	}
	// Output: cloud RUNNING 12
}
