package fleet

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/base/quantity"
	"cairn/platform/keystore"
)

const (
	passwordSetting = "sasl.password"
	uplinkName      = "centre"
	trustSetting    = "ssl.truststore.certificates"
)

// settings returns the settings that all added sites share. Each site validates them.
func (f *addFlags) settings() (map[string]string, error) {
	if f.centre.Text == "" {
		return nil, cli.Usage("--centre is required: give the address at which the site reaches the centre")
	}
	settings := map[string]string{"bootstrap.servers": f.centre.Text}
	if f.ca != "" {
		certificates, err := keystore.Source{Path: f.ca}.Trusted()
		if err != nil {
			return nil, cli.Usage("--centre-ca: %w", err)
		}
		for _, certificate := range certificates { // not the file's text, which may include a key
			settings[trustSetting] += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw}))
		}
		settings["security.protocol"] = "SSL"
	}
	if !f.topicOnly {
		settings["security.protocol"], settings["sasl.mechanism"] = "SASL_SSL", "SCRAM-SHA-512"
	}
	if f.silence != "" {
		if d, err := quantity.Duration(f.silence); err != nil || d < 0 || d > fleet.SilenceMax {
			return nil, cli.Usage("--tolerated-silence is %q; want a duration such as 16h or 3d, of at most a year", f.silence)
		}
		settings[fleet.SilenceSetting] = f.silence
	}
	given, err := kafkaops.Assignments(f.config)
	for name, value := range given {
		switch {
		case name == "site":
			return nil, cli.Usage("--config site: the command's argument is the site's name")
		case strings.HasPrefix(name, "sasl.") && !f.topicOnly:
			return nil, cli.Usage("--config %s: the command creates the login; add --topic-only to use your own", name)
		}
		settings[name] = *value
	}
	return settings, err
}

// printEnrolment prints the tables of a site file, or the input of `cairn fleet link`.
func printEnrolment(c *cobra.Command, e api.FleetEnrolment) error {
	if out := cli.NewPrinter(c); out.JSON {
		return out.Object(e)
	}
	settings := e.Settings
	quote := func(text string) []byte {
		quoted, _ := json.Marshal(text) // TOML has JSON's escapes
		return quoted
	}
	var b strings.Builder
	b.WriteString("[fleet]\n")
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		fmt.Fprintf(&b, "%s = %s\n", quote(name), quote(strings.ReplaceAll(settings[name], "${", "$${")))
	}
	if e.Uplink != "" {
		fmt.Fprintf(&b, "\n[connector.%s]\ntype = \"uplink\"\nbootstrap.servers = %q\ntopics = %s\n", uplinkName, fleet.Servers, quote(e.Uplink))
	}
	_, err := io.WriteString(c.OutOrStdout(), b.String())
	return err
}
