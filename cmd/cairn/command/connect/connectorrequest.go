package connect

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/api/client"

	"github.com/spf13/cobra"
)

// connectorCallTime exceeds the node's own timeout for a connector's test.
const connectorCallTime = 2 * time.Minute

var connectorArea = cli.APIArea{Feature: "connectors", Timeout: connectorCallTime, ResponseBytesMax: cli.ResponseBytesMax, Explain: connectorError}

var connectors = cli.Collection[api.Connector]{
	Area: connectorArea, Noun: "connector", Example: "cairn connect %s cloud", Fetch: (*client.Client).Connectors, HasSettings: true,
}

func isAssignment(arg string) bool { return strings.Contains(arg, "=") }

// newConnectorConfig returns the definition that a command line gives. The name may be empty.
func newConnectorConfig(c *cobra.Command, name, typeName string, args, files []string) (config api.ConnectorDraft, err error) {
	if isAssignment(name) {
		_, err = connectors.Path(name)
		return config, err
	}
	if config.Config, err = cli.Settings(c, args, files); err != nil {
		return config, err
	}
	config.Name, config.Type = name, cmp.Or(typeName, config.Config["connector.class"])
	if config.Type == "" {
		return config, cli.Usage("specify the connector's type with --type; `cairn connect types` lists the types")
	}
	return config, nil
}

func connectorError(code, message string) error {
	switch code {
	case "invalid_config":
		if strings.Contains(message, "\n") {
			message = "invalid settings:\n  " + strings.ReplaceAll(message, "\n", "\n  ")
		}
		return cli.Usage("%s", message)
	case "connector_not_found":
		return errors.New("no such connector; `cairn connect list` shows the existing ones")
	}
	return nil
}
