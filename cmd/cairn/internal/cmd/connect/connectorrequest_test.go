package connect

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
)

func TestConnectorSettingFromFileAsEditorsSaveIt(t *testing.T) {
	for name, text := range map[string]string{
		"plain": "a\nb", "final newlines": "a\nb\n\n", "CRLF": "a\r\nb\r\n", "BOM": "\uFEFFa\nb\n", "UTF-16": "\xff\xfea\x00\r\x00\n\x00b\x00\r\x00\n\x00",
		"empty": "\n", "DER": "\x30\x82\x01\xff",
	} {
		file := filepath.Join(t.TempDir(), "value")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		settings, err := connectorSettings(&cobra.Command{}, nil, []string{"key=" + file})
		if refused := name == "empty" || name == "DER"; refused != (err != nil) || !refused && settings["key"] != "a\nb" {
			t.Errorf("%s: got %q, %v", name, settings["key"], err)
		}
	}
}
