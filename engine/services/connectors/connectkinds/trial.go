package connectkinds

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"cairn/engine/servicekit/resource"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/task"
)

// outageNotes are the findings that mean a failure even while they are still notes.
var outageNotes = []task.Code{"remote-unavailable", "link-down", "link-topic-waiting", "backup-failed"}

// eventCodes are the findings that stay for some time after an event, although they count no records.
var eventCodes = []task.Code{"dead-letters", "link-changed", "backup-target-changed"}

func (a connectors) trial() *resource.Trial {
	return &resource.Trial{Reveal: a.reveal, Test: a.test, Problems: a.problems}
}

func (a connectors) reveal(name string, have resource.Values) (resource.Values, error) {
	config, values := a.configOf(name, have), maps.Clone(have)
	err := a.runtime.Unmask(name, config)
	for key, value := range have {
		if value == resource.Hidden {
			values[key] = config[key]
		}
	}
	return values, err
}

func (a connectors) test(ctx context.Context, name string, values resource.Values) error {
	if values[stateKey] != "" {
		return nil // it will not run
	}
	checks, err := a.runtime.Test(task.AllowTestWrite(ctx), name, a.configOf(name, values))
	for _, c := range checks {
		if c.Err != nil {
			return fmt.Errorf("%s: %w", c.Name, c.Err)
		}
	}
	return err
}

func (a connectors) problems(ctx context.Context) (map[string][]resource.Problem, error) {
	statuses, err := a.runtime.Statuses(ctx)
	all := map[string][]resource.Problem{}
	for _, s := range statuses {
		if tableOf(s.Type) == a.table && isResource(&s.Info) && s.Target == connect.Running {
			all[s.Name] = problemsOf(&s)
		}
	}
	return all, err
}

// problemsOf omits repeats and gaps, which a power cut causes whatever the settings are.
func problemsOf(s *connect.Status) (problems []resource.Problem) {
	findings := slices.Clone(s.Findings)
	for _, t := range s.Tasks {
		findings = append(findings, t.Findings...)
		if state := strings.ToLower(string(t.State)); t.State != connect.Running {
			problems = append(problems, resource.Problem{Code: state, Text: cmp.Or(t.Error, "its task is "+state)})
		}
	}
	for _, f := range findings {
		if (f.Bad || slices.Contains(outageNotes, f.Code)) && f.Effect != task.Repeated && f.Effect != task.Gap {
			problems = append(problems, resource.Problem{Code: string(f.Code), Text: f.Text, Past: f.Effect != "" || slices.Contains(eventCodes, f.Code)})
		}
	}
	return problems
}
