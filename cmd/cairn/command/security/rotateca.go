package security

import (
	"bufio"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/platform/terminal"
)

const replacePrompt = "No TLS client can connect until it trusts the new CA, and all client certificates become invalid.\n" +
	"To keep clients working, use --overlap instead. Replace the CA now?"

func securityRotateCA() *cobra.Command {
	c := &cobra.Command{
		Use: "rotate-ca", Short: "Replace the cluster's certificate authority (CA), at once or with an overlap", Args: cobra.NoArgs,
		Long: "Replace the CA, for example because a node was stolen. Evict that node first.\n\n" +
			"Without flags, the CA is replaced at once. TLS clients cannot connect until they trust the new\n" +
			"CA. All client certificates become invalid, and the connections that use them are closed. On a\n" +
			"terminal, the command asks for confirmation.\n\n" +
			"With --overlap, clients keep working, but so does the old CA's key. `cairn cluster ca` prints\n" +
			"both CA certificates, and `cairn user certificate` issues certificates from the new CA. When all\n" +
			"clients have these files, --finish makes the old CA invalid.\n\n" +
			"At the centre of a fleet, the command refuses to retire a CA until every site has reported that\n" +
			"it works without that CA.",
		Example: "  cairn security rotate-ca --save-ca ca.pem\n\n" +
			"  cairn security rotate-ca --overlap --save-ca ca.pem\n" +
			"  cairn user certificate sensor-7 --to sensor-7.new.pem\n" +
			"  cairn security rotate-ca --finish --save-ca ca.pem",
	}
	steps := map[string]*bool{
		"begin":  c.Flags().Bool("overlap", false, "create the new CA, and keep the old CA valid until --finish"),
		"finish": c.Flags().Bool("finish", false, "end the overlap: nodes switch to the new CA, and the old CA becomes invalid"),
		"cancel": c.Flags().Bool("cancel", false, "end the overlap: keep the old CA, and discard the new CA"),
	}
	force := c.Flags().Bool("force", false, "proceed even if a node is offline, if sites of the fleet may be cut off or, with --finish, if some users have no certificate from the new CA")
	yes := c.Flags().Bool("yes", false, "do not ask for confirmation")
	saveTo := c.Flags().String("save-ca", "", "save the CA certificates that clients must trust to this file, replacing its content")
	c.RunE = func(c *cobra.Command, _ []string) error {
		step := "replace"
		for name, chosen := range steps {
			if *chosen && step != "replace" {
				return cli.Usage("use only one of --overlap, --finish and --cancel")
			} else if *chosen {
				step = name
			}
		}
		if err := checkCAFile(*saveTo); err != nil {
			return err
		}
		if step == "replace" && !*yes && terminal.Is(c.InOrStdin()) && !cli.Confirm(c, replacePrompt) {
			return errors.New("the CA was not replaced")
		}
		return rotateCA(c, api.CARotationRequest{Step: step, Force: *force}, *saveTo)
	}
	return c
}

// checkCAFile verifies before the CA changes that --save-ca can be written, and that it would not
// overwrite a file with other content, such as a user's private key.
func checkCAFile(name string) error {
	if name == "" {
		return nil
	}
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		if f, err = os.CreateTemp(filepath.Dir(name), ".cairn-ca"); err == nil {
			return errors.Join(f.Close(), os.Remove(f.Name()))
		}
		return fmt.Errorf("--save-ca %s: cannot create a file in that directory: %w", name, errors.Unwrap(err))
	}
	if err != nil {
		return fmt.Errorf("--save-ca: %w", err)
	}
	defer func() { _ = f.Close() }() // nothing was written
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return cli.Usage("--save-ca %s: not a regular file", name)
	}
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if strings.Contains(lines.Text(), "PRIVATE KEY-----") {
			return cli.Usage("--save-ca %s: the file contains a private key, which would be lost; choose another file", name)
		}
	}
	return nil
}

func rotateCA(c *cobra.Command, q api.CARotationRequest, saveTo string) error {
	var result api.CARotation
	if err := cli.CallAPI(c, http.MethodPost, "/ca/rotation", q, &result); err != nil {
		return err
	}
	var saveErr error
	if saveTo != "" {
		if err := os.WriteFile(saveTo, []byte(result.PEM), 0o644); err != nil {
			saveTo, saveErr = "", fmt.Errorf("--save-ca: %w", err)
		}
	}
	out := cli.NewPrinter(c)
	if out.JSON {
		return errors.Join(out.Object(rotationOutput(result)), saveErr)
	}
	for _, line := range describeRotation(q.Step, result, saveTo) {
		out.Line(line)
	}
	// A remote operator who trusts only the old CA could not fetch the new certificate afterwards.
	if saveTo == "" && result.Retired != "" && q.Step == "replace" {
		out.Line("\nThe new CA certificate:\n" + strings.TrimSpace(result.PEM))
	}
	return saveErr
}

// rotationOutput is an api.CARotation in the form that --json prints.
type rotationOutput struct {
	Changed bool     `json:"changed"`
	Current string   `json:"current"`
	Next    string   `json:"next,omitempty"`
	Retired string   `json:"retired,omitempty"`
	PEM     string   `json:"authority"`
	Reissue []string `json:"reissue,omitempty"`
	Offline []int32  `json:"offline,omitempty"`
	Sites   []string `json:"sites,omitempty"`
}

// describeRotation returns the lines that tell the operator what a step has done and what to do
// next. savedTo is the file that holds the CA certificates, or empty.
func describeRotation(step string, r api.CARotation, savedTo string) []string {
	trust := "the output of `cairn cluster ca`"
	if savedTo != "" {
		trust = savedTo
	}
	const backup = "Take a new full backup. Earlier full backups hold the old CA, and restoring one makes that CA valid again."
	var lines, next []string
	addAffected := func() {
		if len(r.Reissue) > 0 {
			next = append(next, "Issue new client certificates with `cairn user certificate NAME --to FILE` for: "+cli.SomeNames(r.Reissue))
		}
		if len(r.Sites) > 0 {
			next = append(next, "Put "+trust+" into ssl.truststore.certificates of the [fleet] table and the links at these sites, "+
				"or they may be unable to reconnect: "+cli.SomeNames(r.Sites))
		}
	}
	switch {
	case r.Next != "":
		summary := "An overlap is already in progress, so nothing has changed."
		if r.Changed {
			summary = "Created a new CA."
		}
		lines = []string{summary + " The old CA stays valid until you finish the overlap.", "Old CA (SHA-256): " + r.Current, "New CA (SHA-256): " + r.Next}
		next = append(next, "Make every TLS client trust both certificates in "+trust+".")
		addAffected()
		next = append(next, "When all clients use the new files, run `cairn security rotate-ca --finish`.")
	case !r.Changed:
		return []string{"No overlap is in progress, so nothing has changed.", "CA (SHA-256): " + r.Current}
	case step == "cancel":
		lines = []string{"Discarded the new CA. The old CA remains in use.", "CA (SHA-256): " + r.Current}
		next = append(next, "Make every TLS client trust only the certificate in "+trust+".")
		addAffected()
	default:
		lines = []string{
			"Replaced the CA. Client certificates from the old CA are now refused, also on open connections.",
			"Old CA (SHA-256): " + r.Retired, "New CA (SHA-256): " + r.Current,
		}
		next = append(next, "Make every TLS client trust only the certificate in "+trust+". The old CA's key can deceive any client that still trusts the old CA.")
		addAffected()
		next = append(next, backup)
	}
	for _, id := range r.Offline {
		lines = append(lines, fmt.Sprintf("Node %d is offline. It applies the change when it reconnects to the cluster.", id))
	}
	lines = append(lines, "", "Next steps:")
	for i, text := range next {
		lines = append(lines, fmt.Sprintf("  %d. %s", i+1, text))
	}
	return lines
}
