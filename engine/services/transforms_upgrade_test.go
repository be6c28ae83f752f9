package services_test

import (
	"bytes"
	"strings"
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
	asksForLoss := func(steps string) bool {
		var loss v1.ConnectorLoss
		h.do("POST", "/transforms/t/loss-previews", fields{"steps": steps}).want(200).into(&loss)
		table := v1.SiteTable{Kind: "transform", Name: "t", Values: map[string]string{"from": "in", "to": "out", "steps": steps, "state": "paused"}}
		var plan v1.SitePlan
		h.do("POST", "/site-file", v1.SiteRequest{Tables: []v1.SiteTable{table}, DryRun: true}).want(200).into(&plan)
		if len(plan.Changes) != 1 || plan.Changes[0].Loss != loss.Warning {
			t.Fatalf("the preview warns of %q, and the site file has the changes %+v", loss.Warning, plan.Changes)
		}
		return strings.Contains(loss.Warning, "open windows")
	}
	if asksForLoss(window + "# changed") {
		t.Error("a comment loses the windows of a new transform")
	}
	former := bytes.Replace(must(store.Read(path))(t), []byte(`"safe_defaults":true`), []byte(`"safe_defaults":false`), 1)
	if err := store.Write(t.Context(), metastore.Upsert(path, former)...); err != nil {
		t.Fatal(err)
	}
	eventually(t, "a change that moves the stored window is a loss", func() bool { return asksForLoss(window + "# changed") })
	h.do("POST", "/transforms/t/resume", nil)
	c.feed("in", reading)
	h.awaitTransform("t", func(s *v1.Transform) bool { return s.Progress != nil && s.Progress.Read == 1 && drained(s) })

	h.do("PATCH", "/transforms/t", fields{"steps": window + "# changed"}).want(200)
	c.wantCommitted("out", `"2026-03-14T00:00:00Z"`)
	c.feed("in", reading, `{"t":"2026-03-15 10:00"}`)
	c.wantCommitted("out", `"2026-03-14T00:00:00Z"`, `"2026-03-14T00:00:00+01:00"`)
}
