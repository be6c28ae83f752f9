package transform

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/api/client"
	"cairn/engine/kafka/loss"
	"cairn/platform/plaintext"

	"github.com/spf13/cobra"
)

const (
	// transformCallTime exceeds the node's own timeout for the upload of a model.
	transformCallTime = 11 * time.Minute
	// transformResponseBytesMax exceeds the largest preview, in which JSON may escape every byte.
	transformResponseBytesMax = 64 << 20
)

var transformArea = cli.APIArea{
	Feature: "transforms", Timeout: transformCallTime, ResponseBytesMax: transformResponseBytesMax,
	UsageCodes: []string{"invalid_transform", "invalid_request"},
	Advice:     map[string]string{"transform_not_found": "`cairn transform list` shows the existing ones"},
}

var (
	transforms = cli.Collection[api.Transform]{Area: transformArea, Noun: "transform", Example: "cairn transform %s hot", Fetch: (*client.Client).Transforms}
	models     = cli.Collection[api.Model]{Area: transformArea, Noun: "model", Example: "cairn model %s faults", Fetch: (*client.Client).Models}
)

// Command returns `cairn transform`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use: "transform", Aliases: []string{"transforms"}, Short: "Manage transforms, which filter, aggregate and score records",
		Long: "A transform reads a topic, applies its steps to each record, and writes the results to other topics\n" +
			"exactly once. It runs with the ACLs of the user who has created it. Until the cluster has users,\n" +
			"run these commands on a node's machine, as root, the node's user or a member of the group cairn.\n\n" + stepsOverview(),
	}
	cli.AddHTTP(c)
	cli.Group(c)
	c.AddCommand(transformCreate(), transformUpdate(), transformList(), transformStatusCommand(), transformSteps(), transformStepTypes(), transformTest(),
		transforms.Action("pause", "paused", "Pause transforms; they keep their positions and their state"),
		transforms.Action("resume", "resumed", "Resume paused transforms, or restart failed ones"),
		cli.ConfirmingLoss(transforms.Action("delete", "deleted", "Delete transforms, with their positions and their state; their topics remain"), positionLoss))
	return c
}

// positionLoss counts a transform's lag and the records in its open windows, which its creator may
// read without a role.
func positionLoss(c *cobra.Command, name string) loss.Loss {
	var t api.Transform
	path, err := transforms.Path(name)
	if err == nil {
		err = transformArea.Send(c, http.MethodGet, path, nil, &t)
	}
	l := loss.Loss{Kind: "transform", Name: name, Reasons: []string{loss.Abandons}, Unnamed: true}
	var backlogs api.Backlogs
	switch {
	case t.Progress != nil:
		l.Records = int64(t.Progress.Lag + t.Progress.Open)
		if t.Progress.Open > 0 {
			l.Reasons = append(l.Reasons, "discards its open windows (to write them, first remove the window step)")
		}
	case err == nil && transformArea.Send(c, http.MethodGet, "/connector-backlogs?name="+url.QueryEscape(name), nil, &backlogs) == nil:
		l.Records = loss.OfBacklogs(name, backlogs.Items).Records // the transform does not run
	case err == nil || cli.Uncounted(err):
		l.Records = loss.Unknown
	}
	return l
}

func addStepsFlags(c *cobra.Command) {
	c.Flags().String("key", "", "use only the records with this key, or with a key that matches this MQTT filter, such as 'tele/+/SENSOR'; with --steps, use the setting key_filter instead")
	c.Flags().String("jq", "", "jq expression that filters and maps each JSON value")
	c.Flags().String("steps", "", "TOML or JSON file with a list of steps, or - for standard input")
}

func addTransformFlags(c *cobra.Command) {
	addStepsFlags(c)
	c.Flags().String("from", "", "topic to read")
	c.Flags().String("to", "", "topic to write; it is created if it is missing")
	c.Flags().String("dead-letters", "", "topic for the records that fail (default: the output's name followed by .dead-letters)")
	c.Flags().Duration("commit-interval", time.Second, "shortest time between two commits, from 1s to 30s; without this flag, cairn.flash.life.years may lengthen it by up to 5s")
}

// transformBody returns the fields of a request for the flags that are set.
func transformBody(c *cobra.Command) (*api.TransformCreation, error) {
	if err := cli.Exclusive(c, []string{"jq", "steps"}, []string{"key", "steps"}); err != nil {
		return nil, err
	}
	set, f := map[string]*string{}, c.Flags()
	for _, name := range []string{"from", "to", "dead-letters", "start", "jq", "steps"} {
		if !f.Changed(name) {
			continue
		}
		value, err := f.GetString(name)
		if strings.TrimSpace(value) == "" && name != "dead-letters" {
			return nil, cli.Usage("--%s is empty", name)
		}
		if name == "steps" {
			value, err = readSteps(c, value)
		}
		if err == nil && !utf8.ValidString(value) {
			err = errors.New("the text is not UTF-8; save it in that encoding")
		}
		if err != nil {
			return nil, fmt.Errorf("--%s: %w", name, err)
		}
		set[name] = &value
	}
	if key, _ := f.GetString("key"); key != "" {
		steps := bytes.NewBufferString("[[step]]\ntype = \"jq\"\nkey_filter = ")
		quoter := json.NewEncoder(steps) // a JSON string is a TOML string, and a buffer has no errors
		quoter.SetEscapeHTML(false)
		_ = quoter.Encode(key)
		if set["jq"] != nil {
			steps.WriteString("expr = ")
			_ = quoter.Encode(set["jq"])
		}
		set["jq"], set["steps"] = nil, new(steps.String())
	}
	body := &api.TransformCreation{
		TransformSettings: api.TransformSettings{From: set["from"], To: set["to"], DeadLetters: set["dead-letters"], JQ: set["jq"], Steps: set["steps"]},
		Start:             textOrEmpty(set["start"]),
	}
	if f.Changed("commit-interval") {
		interval, _ := f.GetDuration("commit-interval") // the flag has that type
		body.CommitIntervalMs = new(api.Int64(interval.Milliseconds()))
	}
	return body, nil
}

func textOrEmpty(text *string) string { return *cmp.Or(text, new("")) }

func readSteps(c *cobra.Command, file string) (text string, err error) {
	var data []byte
	if file != "-" {
		data, err = plaintext.ReadFile(file)
	} else if data, err = io.ReadAll(io.LimitReader(c.InOrStdin(), plaintext.BytesMax+1)); len(data) > plaintext.BytesMax {
		err = fmt.Errorf("standard input has more than %d bytes", plaintext.BytesMax)
	}
	if err == nil {
		data, err = plaintext.Text(data)
	}
	if err == nil && len(bytes.TrimSpace(data)) == 0 {
		err = errors.New("the file is empty")
	}
	return string(data), err
}

func transformCreate() *cobra.Command {
	c := &cobra.Command{
		Use: "create NAME --from TOPIC --to TOPIC (--jq EXPRESSION | --steps FILE)", Short: "Create a transform and start it", Args: cobra.ExactArgs(1),
		Long: "Create a transform and start it. " + stepsHint,
		Example: "  cairn transform create hot --from sensors --to alerts --jq 'select(.temp > 80)'\n" +
			"  cairn transform create minutes --from sensors --to sensors.1m --steps minutes.toml",
	}
	addTransformFlags(c)
	c.Flags().String("start", "earliest", "where to start reading: earliest, or latest to skip the existing records")
	paused := c.Flags().Bool("paused", false, "create the transform without starting it")
	ifNotExists := cli.AddIfNotExists(c, "transform")
	c.RunE = func(c *cobra.Command, args []string) error {
		body, err := transformBody(c)
		switch {
		case err != nil:
			return err
		case body.From == nil || body.To == nil:
			return cli.Usage("specify the topics with --from and --to")
		case body.JQ == nil && body.Steps == nil:
			return cli.Usage("specify the steps with --jq or --steps")
		}
		body.Name, body.Paused = args[0], *paused
		if err := transformArea.Send(c, http.MethodPost, "/transforms", body, nil); err != nil {
			if *ifNotExists && transformExists(c, args[0], err) {
				return cli.AlreadyExists(c, "transform", "name", args[0])
			}
			return fmt.Errorf("create transform %s: %w", args[0], err)
		}
		return cli.NewPrinter(c).Result(fmt.Sprintf("Created transform %s. `cairn transform status %[1]s` shows its progress.", args[0]),
			map[string]any{"name": args[0], "created": true})
	}
	return c
}

// transformExists reports whether a transform could not be created because it exists. A connector of
// that name causes the same error.
func transformExists(c *cobra.Command, name string, createErr error) bool {
	problem, ok := errors.AsType[*api.Problem](createErr)
	return ok && problem.Code == "transform_exists" && transformArea.Send(c, http.MethodGet, "/transforms/"+url.PathEscape(name), nil, nil) == nil
}

func transformUpdate() *cobra.Command {
	c := &cobra.Command{
		Use: "update NAME", Aliases: []string{"alter"}, Short: "Change the steps or the topics of a transform", Args: cobra.ExactArgs(1),
		Long: "Change what the flags name, and keep the rest. The transform continues from its position. A step keeps\n" +
			"its state unless the change alters what that state means. Changing --from discards both.\n" +
			"Open windows are written before their state is discarded.\n" + stepsHint,
		Example: "  cairn transform update hot --jq 'select(.temp > 75)'",
	}
	addTransformFlags(c)
	cli.AddYes(c)
	takeOver := c.Flags().Bool("take-over", false, "run the transform with your rights instead of its creator's; requires an admin")
	c.RunE = func(c *cobra.Command, names []string) error {
		body, err := transformBody(c)
		if err != nil {
			return err
		}
		change := api.TransformUpdate{TransformSettings: body.TransformSettings, TakeOver: *takeOver}
		if change == (api.TransformUpdate{}) {
			return cli.Usage("specify a change, such as --jq or --steps")
		}
		return transforms.Each("update", names, func(name, path string) error {
			if err := checkUpdate(c, name, path, &change); err != nil {
				return err
			}
			if err := transformArea.Send(c, http.MethodPatch, path, change, nil); err != nil {
				return err
			}
			return cli.NewPrinter(c).Result("Updated transform "+name+".", map[string]any{"name": name, "updated": true})
		})
	}
	return c
}

// checkUpdate guards against an update that discards more than its flags name. It may set
// the update's version.
func checkUpdate(c *cobra.Command, name, path string, change *api.TransformUpdate) error {
	var old api.Transform
	err := transformArea.Send(c, http.MethodGet, path, nil, &old)
	switch key, jq := c.Flags().Changed("key"), c.Flags().Changed("jq"); {
	case err != nil:
		return err
	case key && !jq, jq && !key && strings.Contains(old.Steps, "key_filter = "):
		return cli.Usage("--key and --jq replace all steps, so give both; --key '' selects every key")
	}
	var previewed api.ConnectorLoss
	switch err := transformArea.Send(c, http.MethodPost, path+"/loss-previews", change, &previewed); {
	case err == nil:
		change.Version, err = cli.ConfirmVersion(c, loss.OfConnectorChange("transform", name, previewed), previewed.Version)
		return err
	case cli.Uncounted(err) && change.From != nil && *change.From != old.From:
		return cli.ConfirmLoss(c, positionLoss(c, name))
	}
	return nil // the update itself reports a refusal
}
