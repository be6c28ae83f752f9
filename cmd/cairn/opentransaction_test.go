package main

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestEveryCommittedReadReportsAnOpenTransaction(t *testing.T) {
	s := serveNode(t)
	s.report([]step{{line: "topic create t --partitions 1"}, {line: "produce t 68"}})
	client := s.client(kgo.TransactionalID("open"))
	client.BeginTransaction()
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("1")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	s.report([]step{{line: "produce t 250"}})
	const note = "stops at offset 1 of partition 0"
	for flags, warns := range map[string]bool{"--to-end": true, "--from 1h --to 2200-01-01": true, "--last 1": true, "--to 1": false} {
		if got := s.do("", "consume t --committed "+flags); got.code != 0 || got.out != "68\n" || strings.Contains(got.errs, note) != warns {
			t.Errorf("%s: %+v", flags, got)
		}
	}
	for _, route := range []string{"records?", "series?", "export?", "export?strict=true&"} {
		for bounds, warns := range map[string]bool{
			"from_time=-1h": true, "to_time=2200-01-01T00:00:00Z": true, "from_offset=2": true, "to_time=-1h": false, "to_offset=1": false,
		} {
			response, err := http.Get(fmt.Sprintf("http://%s/api/v1/topics/t/%sisolation=read_committed&%s", s.at["http"], route, bounds))
			if err != nil {
				t.Fatal(err)
			}
			body, _ := io.ReadAll(response.Body)
			response.Body.Close()
			got, fails := response.Header.Get("Warning")+string(body), warns && strings.Contains(route, "strict")
			if strings.Contains(got, note) != warns || (response.StatusCode != 200) != fails {
				t.Errorf("%s%s: %d %s", route, bounds, response.StatusCode, got)
			}
		}
	}
}
