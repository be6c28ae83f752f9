package health

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/siteops"
	"cairn/engine/api"
	"cairn/engine/control/doctor"
)

var findingsArea = cli.APIArea{Feature: "this acknowledgement", Timeout: time.Minute, ResponseBytesMax: cli.ResponseBytesMax}

// AcknowledgeCommand returns `cairn acknowledge`.
func AcknowledgeCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "acknowledge [CODE] [SUBJECT]", Aliases: []string{"ack"}, Short: "Clear findings about records that were lost, repeated or altered", Args: cobra.MaximumNArgs(2),
		Long: "Clear the findings of `cairn doctor` about lost, repeated or altered records. Select them by\n" +
			"code, by subject, or by both. The command also clears the other losses of the same connector,\n" +
			"group or service, and prints all that it has cleared. Without arguments, it lists the findings\n" +
			"that can be acknowledged.",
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
	found, err := doctor.Acknowledge(report.Findings, words, func(path string) error {
		err := findingsArea.Send(c, http.MethodPost, path, nil, nil)
		if rest, ok := strings.CutPrefix(path, "/connectors/"); ok && isDenied(err) && findingsArea.Send(c, http.MethodPost, "/transforms/"+rest, nil, nil) == nil {
			return nil // a transform's creator need not be an admin
		}
		return err
	})
	if err != nil {
		return err
	}
	if len(words) > 0 {
		cli.Changed(c, "Acknowledged %s", cli.Count(len(found), "finding"))
	}
	return siteops.PrintAcknowledgeable(c, found)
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

func isDenied(err error) bool {
	problem, ok := errors.AsType[*api.Problem](err)
	return ok && problem.Status == http.StatusForbidden
}
