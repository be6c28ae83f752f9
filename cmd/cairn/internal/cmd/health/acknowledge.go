package health

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"cairn/cmd/cairn/internal/cli"
	"cairn/engine/api"
	"cairn/engine/doctor"

	"github.com/spf13/cobra"
)

var findingsArea = cli.APIArea{Feature: "this acknowledgement", Timeout: time.Minute, ResponseBytesMax: cli.AnswerBytesMax}

// AcknowledgeCommand returns `cairn acknowledge`.
func AcknowledgeCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "acknowledge [CODE] [SUBJECT]", Aliases: []string{"ack"}, Short: "Clear findings about records that were lost, repeated or altered", Args: cobra.MaximumNArgs(2),
		Long: "Clear the findings of `cairn doctor` that have a code, a subject, or both. This also clears the other\n" +
			"losses of the same connector, group or service, and prints all of them. Without arguments, the\n" +
			"command lists the findings that can be acknowledged.",
		Example: "  cairn acknowledge\n  cairn acknowledge records-deleted-early\n  cairn acknowledge connector/cloud",
		RunE:    acknowledge,
	}
	cli.AddHTTP(c)
	return c
}

func acknowledge(c *cobra.Command, words []string) error {
	var report api.DoctorReport
	err := findingsArea.Send(c, http.MethodGet, "/doctor", nil, &report)
	if isDenied(err) && len(words) > 0 {
		return acknowledgeOwn(c, words[len(words)-1], err)
	} else if err != nil {
		return err
	}
	open := slices.DeleteFunc(slices.Clone(report.Findings), func(f api.Finding) bool { return f.Remedy.Action != api.Acknowledge })
	if len(words) == 0 {
		return printFindings(c, open)
	}
	var paths []string
	for _, f := range open {
		if matches(f, words) && !slices.Contains(paths, f.Remedy.Path) {
			paths = append(paths, f.Remedy.Path)
		}
	}
	if len(paths) == 0 {
		return notAcknowledgeable(report.Findings, words)
	}
	for _, path := range paths {
		err := findingsArea.Send(c, http.MethodPost, path, nil, nil)
		if rest, ok := strings.CutPrefix(path, "/connectors/"); ok && isDenied(err) && findingsArea.Send(c, http.MethodPost, "/transforms/"+rest, nil, nil) == nil {
			continue // a transform's creator need not be an admin
		}
		if err != nil {
			return err
		}
	}
	open = slices.DeleteFunc(open, func(f api.Finding) bool { return !slices.Contains(paths, f.Remedy.Path) })
	cli.Changed(c, "Acknowledged %s", cli.Count(len(open), "finding"))
	return printFindings(c, open)
}

// matches reports whether each word is a finding's code, its subject or a parent of that, or the
// service that acknowledges it, such as mqtt.
func matches(f api.Finding, words []string) bool {
	return !slices.ContainsFunc(words, func(word string) bool {
		return word != f.Code && !strings.HasPrefix(f.Subject+"/", word+"/") && f.Remedy.Path != doctor.Action(api.Acknowledge, word).Path
	})
}

func notAcknowledgeable(all []api.Finding, words []string) error {
	var lasting string
	for _, f := range all {
		if f.Grade != string(doctor.Fine) && matches(f, words) {
			lasting += "\n  " + f.Code + ": " + cli.OneLine(f.Text)
		}
	}
	if lasting != "" {
		return errors.New("these findings last as long as their cause; a connector's loss can be acknowledged once it works again:" + lasting)
	}
	return fmt.Errorf("no finding matches %q; `cairn acknowledge` lists those that can be acknowledged", strings.Join(words, " "))
}

// acknowledgeOwn is for a user who may not read the findings, but may own a transform or a group.
func acknowledgeOwn(c *cobra.Command, subject string, denied error) error {
	kind, name, _ := strings.Cut(subject, "/")
	collection := map[string]string{"connector": "transforms", "group": "groups"}[kind]
	if collection == "" || name == "" {
		return fmt.Errorf("%w; without a role, name your transform as connector/NAME, or your group as group/NAME", denied)
	}
	if err := findingsArea.Send(c, http.MethodPost, doctor.Action(api.Acknowledge, collection, name).Path, nil, nil); err != nil {
		return err
	}
	cli.Changed(c, "Acknowledged the findings of %s", subject)
	return cli.NewPrinter(c).Result("", map[string]any{"subject": subject})
}

func printFindings(c *cobra.Command, all []api.Finding) error {
	out := cli.NewPrinter(c)
	if len(all) == 0 {
		out.Line("No finding needs to be acknowledged.")
		return nil
	}
	var rows [][]any
	for _, f := range all {
		text, _, _ := strings.Cut(f.Text, "; `cairn acknowledge ")
		rows = append(rows, []any{f.Code, f.Subject, text})
	}
	return out.Table([]string{"CODE", "SUBJECT", "TEXT"}, rows)
}

func isDenied(err error) bool {
	problem, ok := errors.AsType[*api.Problem](err)
	return ok && problem.Status == http.StatusForbidden
}
