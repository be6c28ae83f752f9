package doctor

import (
	"testing"

	"cairn/engine/api"
)

func TestRemedies(t *testing.T) {
	for f, want := range map[Finding]api.Remedy{
		{Grade: Fine, Subject: "node/1"}:                        {},
		{Code: codeNodeUnreachable, Subject: "node/2"}:          {Page: "/nodes/2", Command: "cairn status"},
		{Code: codePartitionsCorrupt, Subject: "cluster"}:       {Page: "/scrub", Command: "cairn scrub --status"},
		{Code: "mqtt-qos0-gap", Subject: "connector/-c/node/1"}: {Page: "/connectors/-c", Command: "cairn connect status -- -c"},
		Acknowledgeable(Finding{Code: "lost", Subject: "group/a/'$(b)/t"}, "groups", "a/'$(b)"): {
			Page: "/groups/a%2F%27$%28b%29", Command: `cairn acknowledge lost 'group/a/'\''$(b)/t'`, Action: "acknowledge", Path: "/groups/a%2F%27$%28b%29/acknowledge",
		},
	} {
		if got := WithRemedy(f).Remedy; got != want {
			t.Errorf("%+v gives %+v", f, got)
		}
	}
}
