// Package notify is the command group `cairn notify`, which manages notification targets through
// /api/v1. It starts no goroutine, and must not print a URL.
package notify

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
)

var area = cli.APIArea{
	Feature: "notifications", Timeout: time.Minute, ResponseBytesMax: cli.ResponseBytesMax, UsageCodes: []string{"invalid_config"},
	Advice: map[string]string{"notification_target_exists": "--replace replaces them", "notification_target_not_found": "`cairn notify list` lists the targets"},
}

// settingFlags are the settings that have a flag. The flag has a dash where the setting has a dot.
var settingFlags = []struct{ name, help string }{
	{"url", "URL that receives the messages"},
	{"format", "json for Slack-style webhooks, text for ntfy, discord, google-chat or teams (default json)"},
	{"grade", "least severe grade to send: bad or note (default bad)"},
	{"ignore", "codes of findings that are not sent, with commas between"},
	{"delay", "how long a finding must last before it is sent (default 1m)"},
	{"ping-url", "URL of a dead man's switch, which is requested periodically"},
	{"ping-interval", "time between pings (default 5m)"},
}

// Command returns `cairn notify`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use: "notify", Short: "Send the findings of cairn doctor to webhooks",
		Long: "A notification target receives one message when a finding opens, and one when it resolves. These commands need an admin.",
	}
	cli.Group(c)
	cli.AddHTTP(c)
	c.AddCommand(addCommand(), listCommand(), testCommand(), resumeCommand(), deleteCommand())
	return c
}

func addCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "add NAME [KEY=VALUE...]", Short: "Add a notification target", Args: cobra.MinimumNArgs(1),
		Long: "Add a notification target. URLs are secrets: --from-file url=FILE keeps one out of the shell's history.\n\n" +
			"Further settings are those of the connector type http-sink for authentication, TLS and proxies: " +
			"token, username, password, header.NAME, ssl.* and proxy.*.",
		Example: "  cairn notify add chat --url https://chat.example.com/hooks/TOKEN\n" +
			"  cairn notify add office --format teams --from-file url=workflow.url\n" +
			"  cairn notify add phone --format text --from-file url=ntfy.url\n" +
			"  cairn notify add heartbeat --ping-url https://checks.example.com/ping/TOKEN",
	}
	for _, f := range settingFlags {
		c.Flags().String(f.name, "", f.help)
	}
	files := cli.AddFromFile(c)
	replace := c.Flags().Bool("replace", false, "replace all settings if the target exists")
	c.RunE = func(c *cobra.Command, args []string) error {
		name, assignments := args[0], args[1:]
		for _, arg := range args {
			if key, _, _ := strings.Cut(arg, "="); strings.Contains(key, "://") || strings.Contains(name, "=") {
				return cli.Usage("give the target's name first, and the URL with --url")
			}
		}
		for _, f := range settingFlags {
			if flag := c.Flag(f.name); flag.Changed && flag.Value.String() == "" {
				return cli.Usage("--%s is empty", f.name)
			} else if flag.Changed {
				assignments = append(assignments, strings.ReplaceAll(f.name, "-", ".")+"="+flag.Value.String())
			}
		}
		settings, err := cli.Settings(c, assignments, *files)
		if err != nil {
			return err
		}
		if settings["url"]+settings["ping.url"] == "" {
			return cli.Usage("specify --url, --ping-url or both")
		}
		path := fmt.Sprintf("%s?replace=%t", pathOf(name), *replace)
		if err := area.CallWithSecrets(c, http.MethodPut, path, api.NotificationConfig{Config: settings}, nil); err != nil {
			return err
		}
		text := fmt.Sprintf("Saved notification target %s. `cairn notify test %[1]s` tests it.", name)
		return cli.NewPrinter(c).Result(text, map[string]any{"name": name})
	}
	return c
}

func listCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the notification targets and their state", Args: cobra.NoArgs, Example: "  cairn notify list",
		RunE: func(c *cobra.Command, _ []string) error {
			targets, err := listTargets(c)
			if err != nil {
				return err
			}
			out := cli.NewPrinter(c)
			var rows [][]any
			for _, t := range targets {
				if err := cli.PrintJSON(out, t); err != nil {
					return err
				}
				if t.Paused {
					t.Error = "paused by a restore"
				}
				rows = append(rows, []any{t.Name, t.Server, t.Open, t.Unsent, cmp.Or(t.Error, "-")})
			}
			if out.JSON {
				return nil
			}
			return out.Table([]string{"NAME", "SERVER", "OPEN", "UNSENT", "ERROR"}, rows)
		},
	}
}

func listTargets(c *cobra.Command) ([]api.NotificationTarget, error) {
	var page api.Page[api.NotificationTarget] // all targets fit on one page
	err := area.CallWithSecrets(c, http.MethodGet, "/notifications", nil, &page)
	return page.Items, err
}

func resumeCommand() *cobra.Command {
	return &cobra.Command{
		Use: "resume [NAME...]", Short: "Resume the notification targets that a restore has paused",
		Long: "Resume the named notification targets, or all of them. After a restore, targets get no messages\n" +
			"or pings. Run this command once the original site has stopped for good.",
		Example: "  cairn notify resume",
		RunE: func(c *cobra.Command, names []string) error {
			if len(names) == 0 {
				targets, err := listTargets(c)
				if err != nil {
					return err
				}
				for _, t := range targets {
					if t.Paused {
						names = append(names, t.Name)
					}
				}
			}
			for _, name := range names {
				if err := area.CallWithSecrets(c, http.MethodPost, pathOf(name)+"/resume", nil, nil); err != nil {
					return err
				}
			}
			text := "Resumed " + cli.Count(len(names), "notification target") + "."
			return cli.NewPrinter(c).Result(text, map[string]any{"resumed": append([]string{}, names...)})
		},
	}
}

func testCommand() *cobra.Command {
	return &cobra.Command{
		Use: "test NAME", Short: "Send a test message and a ping from the node", Args: cobra.ExactArgs(1), Example: "  cairn notify test chat",
		RunE: func(c *cobra.Command, args []string) error {
			var result api.NotificationTest
			if err := area.CallWithSecrets(c, http.MethodPost, pathOf(args[0])+"/test", nil, &result); err != nil {
				return err
			}
			out := cli.NewPrinter(c)
			for _, check := range result.Checks {
				if check.OK {
					out.Line("ok    " + check.Name)
				} else {
					out.Line("bad   " + check.Name + ": " + cli.OneLine(check.Error))
				}
			}
			if err := cli.PrintJSON(out, result); err != nil || result.OK {
				return err
			}
			return fmt.Errorf("the test of notification target %s has failed", args[0])
		},
	}
}

func deleteCommand() *cobra.Command {
	return &cobra.Command{
		Use: "delete NAME", Short: "Delete a notification target and its unsent events", Args: cobra.ExactArgs(1), Example: "  cairn notify delete chat",
		RunE: func(c *cobra.Command, args []string) error {
			if err := area.CallWithSecrets(c, http.MethodDelete, pathOf(args[0]), nil, nil); err != nil {
				return err
			}
			cli.Changed(c, "Deleted notification target %s", args[0])
			return nil
		},
	}
}

func pathOf(name string) string { return "/notifications/" + cli.PathSegment(name) }
