package connect

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/internal/cli"
	"cairn/engine/api"
	"cairn/platform/plaintext"
	"cairn/platform/terminal"
)

// connectorCallTime exceeds the node's own timeout for a connector's test.
const connectorCallTime = 2 * time.Minute

var connectorArea = cli.APIArea{Feature: "connectors", Timeout: connectorCallTime, ResponseBytesMax: cli.AnswerBytesMax, Explain: connectorError}

func addFromFile(c *cobra.Command) *[]string {
	return c.Flags().StringArray("from-file", nil, "KEY=FILE: read a setting, such as a password or a PEM certificate, from a local file, or from standard input if FILE is -; can be repeated")
}

func isAssignment(arg string) bool { return strings.Contains(arg, "=") }

func connectorPath(name string) (string, error) {
	switch {
	case isAssignment(name):
		return "", cli.Usage("the first argument must be the connector's name, and not a setting")
	case name == "" || name == "." || name == "..":
		return "", cli.Usage("%q is not the name of a connector", name)
	}
	return "/connectors/" + url.PathEscape(name), nil
}

// newConnectorConfig returns the definition that a command line gives. The name may be empty.
func newConnectorConfig(c *cobra.Command, name, typeName string, args, files []string) (config api.ConnectorDraft, err error) {
	if isAssignment(name) {
		_, err = connectorPath(name)
		return config, err
	}
	if config.Config, err = ConnectorSettings(c, args, files); err != nil {
		return config, err
	}
	config.Name, config.Type = name, cmp.Or(typeName, config.Config["connector.class"])
	if config.Type == "" {
		return config, cli.Usage("specify the connector's type with --type; `cairn connect types` lists the types")
	}
	return config, nil
}

// ConnectorSettings returns the settings of KEY=VALUE arguments and --from-file flags. Its errors
// quote no value, because that may be a secret.
func ConnectorSettings(c *cobra.Command, args, files []string) (map[string]string, error) {
	settings, stdinUsed := map[string]string{}, false
	for i, arg := range append(args[:len(args):len(args)], files...) {
		key, value, ok := strings.Cut(arg, "=")
		key = strings.TrimSpace(key)
		_, repeated := settings[key]
		switch fromFile := i >= len(args); {
		case fromFile && (!ok || key == "" || value == ""):
			return nil, cli.Usage("--from-file needs KEY=FILE, or KEY=- for standard input")
		case !ok || key == "":
			return nil, cli.Usage("setting number %d is not of the form KEY=VALUE; put no spaces around the =, and quote a value that contains spaces", i+1)
		case repeated:
			return nil, cli.Usage("the setting %s is given twice; separate the items of a list with commas", key)
		case fromFile && value == "-" && stdinUsed:
			return nil, cli.Usage("only one --from-file can read standard input")
		case fromFile:
			stdinUsed = stdinUsed || value == "-"
			var err error
			if value, err = readConnectorSetting(c, key, value); err != nil {
				return nil, fmt.Errorf("--from-file %s: %w", key, err)
			}
		}
		if !utf8.ValidString(key) || !utf8.ValidString(value) {
			return nil, cli.Usage("the value of %s is not UTF-8 text; certificates and keys must be in PEM format", key)
		}
		settings[key] = value
	}
	return settings, nil
}

// readConnectorSetting returns the text of a file, without the line breaks at its end.
func readConnectorSetting(c *cobra.Command, key, file string) (string, error) {
	var data []byte
	var err error
	switch in := c.InOrStdin(); {
	case file != "-":
		data, err = plaintext.ReadFile(file)
	case terminal.Is(in):
		var answers []string
		answers, err = terminal.Ask(in.(*os.File), c.ErrOrStderr(), key+": ")
		data = []byte(strings.Join(answers, ""))
	default:
		if data, err = io.ReadAll(io.LimitReader(in, plaintext.BytesMax+1)); len(data) > plaintext.BytesMax {
			err = fmt.Errorf("standard input has more than %d bytes", plaintext.BytesMax)
		}
	}
	if err != nil {
		return "", err
	}
	data, _ = plaintext.Decode(data)
	text := strings.TrimRight(strings.ReplaceAll(string(data), "\r\n", "\n"), "\r\n")
	if text == "" {
		return "", errors.New("the value is empty")
	}
	return text, nil
}

// connectorCall sends a request to /api/v1. The body and the result may be nil.
func connectorCall(c *cobra.Command, method, path string, body, result any) error {
	at, err := cli.ConsoleOf(c)
	if err != nil {
		return err
	}
	if host, _, _ := net.SplitHostPort(at.At); body != nil && at.Client == cli.Web && !cli.IsLoopback(host) {
		return cli.Usage("the settings would be sent to %s unencrypted; use --user and --ca, or run the command on the node's machine", at.At)
	}
	return connectorArea.Call(c.Context(), at, method, path, body, result)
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
