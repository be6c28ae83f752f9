package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// transformStatus is the state of a transform. With json.Number, the API's decimal strings are printed
// as numbers.
type transformStatus struct {
	Name             string                 `json:"name"`
	From             string                 `json:"from"`
	To               string                 `json:"to"`
	Routes           []string               `json:"routes"`
	DeadLetters      string                 `json:"dead_letters"`
	Steps            string                 `json:"steps,omitempty"`
	StepTypes        []string               `json:"step_types"`
	Models           []string               `json:"models"`
	Start            string                 `json:"start"`
	CommitIntervalMs json.Number            `json:"commit_interval_ms"`
	Creator          string                 `json:"creator"`
	Files            []int32                `json:"files"`
	State            string                 `json:"state"`
	Node             int32                  `json:"node"`
	Error            string                 `json:"error,omitempty"`
	Findings         []connectorFinding     `json:"findings"`
	Progress         map[string]json.Number `json:"progress,omitempty"`
}

// allTransforms needs one request, because a page has room for the maximum number of transforms.
func allTransforms(c *cobra.Command) ([]transformStatus, error) {
	var page struct{ Items []transformStatus }
	if err := transformCall(c, http.MethodGet, "/transforms?limit=1000", nil, &page); err != nil {
		return nil, fmt.Errorf("list transforms: %w", err)
	}
	return page.Items, nil
}

func transformList() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the transforms and their progress", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			all, err := allTransforms(c)
			if err != nil {
				return err
			}
			p := newPrinter(c)
			var rows [][]any
			for i := range all {
				s := &all[i]
				row := []any{s.Name, s.From, s.To, s.State}
				for _, name := range []string{"lag", "written", "errors", "late", "anomalies"} {
					var cell any = s.Progress[name]
					if s.Progress == nil && p.json {
						cell = nil
					} else if s.Progress == nil {
						cell = "?"
					}
					row = append(row, cell)
				}
				rows = append(rows, row)
			}
			return p.table([]string{"NAME", "FROM", "TO", "STATE", "LAG", "WRITTEN", "ERRORS", "LATE", "ANOMALIES"}, rows)
		},
	}
}

func transformStatusCommand() *cobra.Command {
	return &cobra.Command{
		Use: "status [NAME…]", Aliases: []string{"describe"}, Short: "Show the lag, the counters and the problems of transforms",
		RunE: func(c *cobra.Command, names []string) error {
			p := newPrinter(c)
			if len(names) > 0 {
				return eachTransform(c, names, func(s *transformStatus) error { return s.print(p) })
			}
			all, err := allTransforms(c)
			if err == nil && len(all) == 0 {
				p.line("There are no transforms.")
			}
			for i := 0; err == nil && i < len(all); i++ {
				err = all[i].print(p)
			}
			return err
		},
	}
}

func eachTransform(c *cobra.Command, names []string, do func(*transformStatus) error) error {
	return eachNamed("transform", "describe", names, func(_, path string) error {
		var s transformStatus
		if err := transformCall(c, http.MethodGet, path, nil, &s); err != nil {
			return err
		}
		return do(&s)
	})
}

func (s *transformStatus) print(p printer) error {
	if p.json {
		return p.object(s)
	}
	head := s.Name + ": " + s.State
	if s.Node != 0 {
		head += fmt.Sprintf(" on node %d", s.Node)
	}
	if len(s.Files) > 0 {
		head += ", defined in cairn.toml"
	}
	p.line(head)
	field := func(label, value string) {
		if value != "" {
			p.line(fmt.Sprintf("  %-14s %s", label+":", oneLine(value)))
		}
	}
	field("from", s.From)
	field("to", strings.Join(append([]string{s.To}, s.Routes...), ", "))
	field("dead letters", s.DeadLetters)
	field("steps", strings.Join(s.StepTypes, ", "))
	field("models", strings.Join(s.Models, ", "))
	field("runs as", cmp.Or(s.Creator, "(full access)"))
	for _, name := range []string{"lag", "read", "written", "filtered", "errors", "late", "anomalies", "evicted", "lost"} {
		if n := s.Progress[name]; n != "0" || name != "evicted" && name != "lost" {
			field(name, string(n))
		}
	}
	if ms, _ := s.Progress["committed_ms"].Int64(); ms != 0 {
		field("last commit", time.UnixMilli(ms).Format(time.DateTime))
	}
	if s.Progress == nil {
		field("note", "the progress cannot be read at the moment")
	}
	field("PROBLEM", s.Error)
	for _, f := range s.Findings {
		if f.Bad {
			field("PROBLEM", f.Text)
		} else {
			field("note", f.Text)
		}
	}
	return nil
}

func transformSteps() *cobra.Command {
	return &cobra.Command{
		Use: "steps NAME", Short: "Print the steps of a transform, as a file for --steps", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, names []string) error {
			return eachTransform(c, names, func(s *transformStatus) error {
				p := newPrinter(c)
				switch {
				case s.Steps == "":
					return errors.New("only its creator and admins can read its steps")
				case p.json:
					return p.object(map[string]any{"name": s.Name, "steps": s.Steps})
				}
				_, err := fmt.Fprintf(p.w, "%s\n", p.payload([]byte(strings.TrimRight(strings.ReplaceAll(s.Steps, "\r\n", "\n"), "\n"))))
				return err
			})
		},
	}
}
