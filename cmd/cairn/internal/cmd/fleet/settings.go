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

	"cairn/cmd/cairn/internal/cli"
	"cairn/cmd/cairn/internal/kafkaops"
	"cairn/platform/keystore"
)

const (
	passwordSetting = "sasl.password"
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

// printTable prints the settings as the table of a site file.
func printTable(c *cobra.Command, settings map[string]string) error {
	quote := func(text string) []byte {
		quoted, _ := json.Marshal(text) // TOML has JSON's escapes
		return quoted
	}
	var b strings.Builder
	b.WriteString("[fleet]\n")
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		fmt.Fprintf(&b, "%s = %s\n", quote(name), quote(strings.ReplaceAll(settings[name], "${", "$${")))
	}
	_, err := io.WriteString(c.OutOrStdout(), b.String())
	return err
}
