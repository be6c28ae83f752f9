package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/platform/plaintext"
)

// connectorStatus is the state of a connector. With json.Number, the API's decimal strings are printed
// as numbers, as by the other commands.
type connectorStatus struct {
	Name      string             `json:"name"`
	Type      string             `json:"type"`
	Direction string             `json:"direction"`
	Placement string             `json:"placement"`
	State     string             `json:"state"`
	Target    string             `json:"target"`
	Files     []int32            `json:"files"`
	Findings  []connectorFinding `json:"findings"`
	Tasks     []connectorTask    `json:"tasks"`
}

// connectorFinding is a problem of a connector or a transform.
type connectorFinding struct {
	Bad     bool        `json:"bad"`
	Text    string      `json:"text"`
	Code    string      `json:"code"`
	Subject string      `json:"subject"`
	Effect  string      `json:"effect,omitempty"`
	Records json.Number `json:"records,omitempty"`
}

type connectorTask struct {
	ID       int32                  `json:"id"`
	Node     int32                  `json:"node"`
	State    string                 `json:"state"`
	Error    string                 `json:"error,omitempty"`
	SinceMs  json.Number            `json:"since_ms,omitempty"`
	Restarts json.Number            `json:"restarts"`
	Summary  string                 `json:"summary,omitempty"`
	Details  map[string]any         `json:"details,omitempty"`
	Topics   []string               `json:"topics"`
	Counters map[string]json.Number `json:"counters"`
}

// oneLine keeps a remote system's text from adding lines to the output.
func oneLine(text string) string { return strings.ReplaceAll(text, "\n", "; ") }

// allConnectors needs one request, because a page has room for the maximum number of connectors.
func allConnectors(c *cobra.Command) ([]connectorStatus, error) {
	var page struct{ Items []connectorStatus }
	if err := connectorCall(c, http.MethodGet, "/connectors?limit=1000", nil, &page); err != nil {
		return nil, fmt.Errorf("list connectors: %w", err)
	}
	return page.Items, nil
}

func connectList() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the connectors and their states", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			all, err := allConnectors(c)
			if err != nil {
				return err
			}
			var rows [][]any
			for i := range all {
				s := &all[i]
				rows = append(rows, []any{s.Name, s.Type, s.State, s.sum("records"), s.sum("backlog_records"), oneLine(s.summary())})
			}
			return newPrinter(c).table([]string{"NAME", "TYPE", "STATE", "RECORDS", "BACKLOG", "SUMMARY"}, rows)
		},
	}
}

func (s *connectorStatus) sum(counter string) (total int64) {
	for _, t := range s.Tasks {
		n, _ := t.Counters[counter].Int64() // 0 if it is absent
		total += n
	}
	return total
}

// summary returns the most urgent text about a connector.
func (s *connectorStatus) summary() (text string) {
	for _, t := range s.Tasks {
		text = cmp.Or(text, t.Error)
	}
	for _, f := range s.Findings {
		if f.Bad {
			text = cmp.Or(text, f.Text)
		}
	}
	for _, t := range s.Tasks {
		text = cmp.Or(text, t.Summary)
	}
	return text
}

func connectStatus() *cobra.Command {
	return &cobra.Command{
		Use: "status [NAME…]", Aliases: []string{"describe"}, Short: "Show the tasks, counters and problems of connectors",
		RunE: func(c *cobra.Command, names []string) error {
			p := newPrinter(c)
			if len(names) > 0 {
				return eachConnector(names, "describe", func(_, path string) error {
					var s connectorStatus
					if err := connectorCall(c, http.MethodGet, path, nil, &s); err != nil {
						return err
					}
					return s.print(p)
				})
			}
			all, err := allConnectors(c)
			if err == nil && len(all) == 0 {
				p.line("There are no connectors.")
			}
			for i := 0; err == nil && i < len(all); i++ {
				err = all[i].print(p)
			}
			return err
		},
	}
}

func (s *connectorStatus) print(p printer) error {
	if p.json {
		return p.object(s)
	}
	head := fmt.Sprintf("%s (%s): %s", s.Name, s.Type, s.State)
	if len(s.Files) > 0 {
		head += ", defined in cairn.toml"
	}
	p.line(head)
	for i := range s.Tasks {
		s.Tasks[i].print(p)
	}
	for _, f := range s.Findings {
		label := "  note: "
		if f.Bad {
			label = "  PROBLEM: "
		}
		p.line(label + oneLine(f.Text))
	}
	return nil
}

func (t *connectorTask) print(p printer) {
	head := fmt.Sprintf("  task %d: %s", t.ID, t.State)
	if t.Node != 0 {
		head += fmt.Sprintf(" on node %d", t.Node)
	}
	if ms, err := t.SinceMs.Int64(); err == nil {
		head += " since " + time.UnixMilli(ms).Format(time.DateTime)
	}
	if n, _ := t.Restarts.Int64(); n > 0 {
		head += ", after " + count(n, "failure")
	}
	p.line(head)
	for _, text := range []string{t.Error, t.Summary} {
		if text != "" {
			p.line("    " + oneLine(text))
		}
	}
	fields := map[string]any{}
	for name, n := range t.Counters {
		if n != "0" || name == "records" {
			fields[name] = n
		}
	}
	if len(t.Topics) > 0 {
		fields["topics"] = strings.Join(t.Topics, ", ")
	}
	maps.Copy(fields, t.Details)
	delete(fields, "events") // the findings show the recent ones
	maps.DeleteFunc(fields, func(_ string, value any) bool { return value == nil })
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		text, isText := fields[name].(string)
		if !isText {
			encoded, _ := json.Marshal(fields[name]) // it was decoded from JSON
			text = string(encoded)
		}
		p.line(fmt.Sprintf("    %-24s %s", strings.ReplaceAll(name, "_", " ")+":", plaintext.EscapeName(text)))
	}
}

// connectorType describes a kind of connector.
type connectorType struct {
	Name      string `json:"name"`
	Doc       string `json:"doc"`
	Direction string `json:"direction"`
	Placement string `json:"placement"`
	Settings  []struct {
		Name     string   `json:"name"`
		Kind     string   `json:"kind"`
		Default  string   `json:"default,omitempty"`
		Doc      string   `json:"doc"`
		Required bool     `json:"required"`
		Secret   bool     `json:"secret"`
		FileOnly bool     `json:"file_only"`
		Choices  []string `json:"choices"`
	} `json:"settings"`
}

func connectTypes() *cobra.Command {
	return &cobra.Command{
		Use: "types [TYPE]", Short: "List the connector types, or the settings of one type", Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			var types struct{ Items []connectorType }
			if err := connectorCall(c, http.MethodGet, "/connector-types", nil, &types); err != nil {
				return fmt.Errorf("list connector types: %w", err)
			}
			var rows [][]any
			for _, t := range types.Items {
				if len(args) == 1 && t.Name == args[0] {
					return t.print(newPrinter(c))
				}
				rows = append(rows, []any{t.Name, t.Direction, t.Doc})
			}
			if len(args) == 1 {
				return usage("unknown connector type %q; `cairn connect types` lists the types", args[0])
			}
			return newPrinter(c).table([]string{"TYPE", "DIRECTION", "DESCRIPTION"}, rows)
		},
	}
}

func (t *connectorType) print(p printer) error {
	if p.json {
		return p.object(t)
	}
	p.line(t.Name + ": " + t.Doc + "\n")
	for _, s := range t.Settings {
		traits := []string{cmp.Or(strings.Join(s.Choices, " | "), s.Kind)}
		add := func(applies bool, trait string) {
			if applies {
				traits = append(traits, trait)
			}
		}
		add(s.Required, "required")
		add(s.Default != "", "default "+s.Default)
		add(s.Secret, "secret")
		add(s.FileOnly, "only in cairn.toml")
		if strings.HasSuffix(s.Name, ".") {
			s.Name += "NAME"
		}
		p.line(fmt.Sprintf("%s (%s)\n    %s", s.Name, strings.Join(traits, ", "), s.Doc))
	}
	return nil
}
