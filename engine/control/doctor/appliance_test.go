package doctor

import (
	"slices"
	"testing"

	"cairn/platform/host"
)

func TestEachProblemOfAnApplianceIsAFinding(t *testing.T) {
	for kind, code := range map[string]Code{
		host.UncleanBoot: "boot-unclean", host.UnusedSpace: "disk-space-unused", host.FailedRoute: "route-failed",
		host.KernelOption: "kernel-option-ignored", host.StalledNetwork: "interface-stalled", host.NoUpdateKey: "update-key-missing",
	} {
		for severe, grade := range map[bool]Grade{false: Note, true: Bad} {
			root := host.Root(t.TempDir())
			if err := root.SetProblems("test", []host.Problem{{Kind: kind, Text: "5%s", Severe: severe}}); err != nil {
				t.Fatal(err)
			}
			found := Diagnose(&Facts{Node: 2, Appliance: []ApplianceProblem{ApplianceProblem(root.Problems()[0])}})
			if !slices.Contains(found, Finding{Grade: grade, Text: "5%s", Code: code, Subject: "node/2"}) {
				t.Errorf("%s: %v", kind, found)
			}
		}
	}
}
