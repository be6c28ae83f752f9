package services_test

import (
	"sync/atomic"
	"testing"

	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/service"
	"cairn/engine/services/httpapi/nodeapi"
)

func TestResolvedFindingsNeedNoTarget(t *testing.T) {
	t.Parallel()
	var closed atomic.Bool
	h := newCluster(t, withServices(t, service.Entry{Name: "door", Open: func(service.Config, *service.Env) (service.Service, error) {
		return service.Service{Findings: func() []doctor.Finding {
			if closed.Load() {
				return nil
			}
			return []doctor.Finding{{Grade: doctor.Bad, Code: "door-open", Subject: "door/1", Text: "close it"}}
		}}, nil
	}})).owner()
	resolved := func() *nodeapi.ResolvedFinding {
		for _, f := range fetchJSON[nodeapi.ResolvedFindings](h, "GET", "/findings/resolved", nil).Findings {
			if f.Code == "door-open" {
				return &f
			}
		}
		return nil
	}
	h.do("GET", "/doctor", nil).want(200)
	if f := resolved(); f != nil {
		t.Fatalf("an open problem is listed: %+v", f)
	}
	closed.Store(true)
	eventually(t, "the resolved finding", func() bool { return resolved() != nil })
	if f := resolved(); f.Subject != "door/1" || f.Text != "close it" || f.Grade != "bad" || f.Node != 1 || f.Since == 0 || f.Resolved < f.Since {
		t.Fatalf("%+v", f)
	}
}
