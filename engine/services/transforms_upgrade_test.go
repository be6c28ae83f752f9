package services_test

import (
	"bytes"
	"testing"

	v1 "cairn/engine/api"
	"cairn/engine/control/metastore"
	"cairn/engine/services/connect/stored"
)

func TestAStoredWindowStaysInUTCUntilItsStepsChange(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const (
		window  = "[[step]]\ntype='window'\nsize='1d'\ntime='t'\ntime_zone='+01:00'\n[[step]]\ntype='jq'\nexpr='.start'\n"
		reading = `{"t":"2026-03-14 10:00"}`
		path    = stored.Definitions + "/t"
	)
	c := newCluster(t, clusterOptions{})
	h, store := c.owner(), metastore.New(c.node(1).Components(t).Ensemble)
	c.newTopic("in", 1)
	h.do("POST", "/transforms", fields{"name": "t", "from": "in", "to": "out", "steps": window, "paused": true}).want(201)
	former := bytes.Replace(must(store.Read(path))(t), []byte(`"safe_defaults":true`), []byte(`"safe_defaults":false`), 1)
	if err := store.Write(t.Context(), metastore.Upsert(path, former)...); err != nil {
		t.Fatal(err)
	}
	h.do("POST", "/transforms/t/resume", nil)
	c.feed("in", reading)
	h.awaitTransform("t", func(s *v1.Transform) bool { return s.Progress != nil && s.Progress.Read == 1 && drained(s) })

	h.do("PATCH", "/transforms/t", fields{"steps": window + "# changed"}).want(200)
	c.wantCommitted("out", `"2026-03-14T00:00:00Z"`)
	c.feed("in", reading, `{"t":"2026-03-15 10:00"}`)
	c.wantCommitted("out", `"2026-03-14T00:00:00Z"`, `"2026-03-14T00:00:00+01:00"`)
}
