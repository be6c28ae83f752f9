package cli

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"cairn/platform/plaintext"
	"cairn/platform/terminal"

	"github.com/spf13/cobra"
)

// AddFromFile adds the flags of Settings, and returns the values of --from-file.
func AddFromFile(c *cobra.Command) *[]string {
	c.Flags().StringArray("config", nil, "the same as an argument KEY=VALUE; can be repeated")
	return c.Flags().StringArray("from-file", nil, "KEY=FILE: read a setting, such as a password or a PEM certificate, from a local file, or from standard input if FILE is -; can be repeated")
}

// Settings returns the settings of KEY=VALUE arguments and --from-file flags. Its errors
// quote no value, because that may be a secret.
func Settings(c *cobra.Command, args, files []string) (map[string]string, error) {
	flagged, _ := c.Flags().GetStringArray("config")
	args = slices.Concat(args, flagged)
	settings, stdinUsed := map[string]string{}, false
	for i, arg := range append(args[:len(args):len(args)], files...) {
		key, value, ok := strings.Cut(arg, "=")
		key = strings.TrimSpace(key)
		_, repeated := settings[key]
		switch fromFile := i >= len(args); {
		case fromFile && (!ok || key == "" || value == ""):
			return nil, Usage("--from-file needs KEY=FILE, or KEY=- for standard input")
		case !ok || key == "":
			return nil, Usage("setting number %d is not of the form KEY=VALUE; put no spaces around the =, and quote a value that contains spaces", i+1)
		case repeated:
			return nil, Usage("the setting %s is given twice; separate the items of a list with commas", key)
		case fromFile && value == "-" && stdinUsed:
			return nil, Usage("only one --from-file can read standard input")
		case fromFile:
			stdinUsed = stdinUsed || value == "-"
			var err error
			if value, err = readSetting(c, key, value); err != nil {
				return nil, fmt.Errorf("--from-file %s: %w", key, err)
			}
		}
		if !utf8.ValidString(key) || !utf8.ValidString(value) || strings.Contains(value, "\x00") {
			return nil, Usage("the value of %s is not UTF-8 text; certificates and keys must be in PEM format", key)
		}
		settings[key] = value
	}
	return settings, nil
}

// readSetting returns the text of a file, without the line breaks at its end.
func readSetting(c *cobra.Command, key, file string) (string, error) {
	var data []byte
	var err error
	switch in := c.InOrStdin(); {
	case file != "-":
		data, err = plaintext.ReadFile(file)
	case terminal.Is(in):
		var replies []string
		replies, err = terminal.Prompt(in.(*os.File), c.ErrOrStderr(), key+": ")
		data = []byte(strings.Join(replies, ""))
	default:
		if data, err = io.ReadAll(io.LimitReader(in, plaintext.BytesMax+1)); len(data) > plaintext.BytesMax {
			err = fmt.Errorf("standard input has more than %d bytes", plaintext.BytesMax)
		}
	}
	if err != nil {
		return "", err
	}
	data = plaintext.Decode(data)
	text := strings.TrimRight(strings.ReplaceAll(string(data), "\r\n", "\n"), "\r\n")
	if text == "" {
		return "", errors.New("the value is empty")
	}
	return text, nil
}

// CallWithSecrets is like Send, but refuses to send a body to another machine without TLS.
func (a APIArea) CallWithSecrets(c *cobra.Command, method, path string, body, result any) error {
	at, err := HTTPClientOf(c)
	if err != nil {
		return err
	}
	if host, _, _ := net.SplitHostPort(at.At); body != nil && at.Client == Web && !IsLoopback(host) {
		return Usage("the settings would be sent to %s unencrypted; use --user and --ca, or run the command on the node's machine", at.At)
	}
	return a.Call(c.Context(), at, method, path, body, result)
}
