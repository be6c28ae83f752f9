package audit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/platform/plaintext"
)

// ReadAuditFile returns the text of a file, or of standard input. If the file has JSON, as --json and
// the HTTP API write it, the result has the values of the given field.
func ReadAuditFile(c *cobra.Command, name, field string) ([]byte, error) {
	data, err := cli.ReadInput(c, name, auditBytesMax)
	if err == nil && len(data) > auditBytesMax {
		return nil, fmt.Errorf("%s is larger than %d MiB", name, auditBytesMax>>20)
	}
	text := plaintext.Decode(data)
	// Windows tools save the dash of a signature line in a legacy code page, or decode it as one.
	for _, dash := range [...]string{"\x97 cairn-audit ", "â€” cairn-audit ", "ΓÇö cairn-audit ", "ÔÇö cairn-audit "} {
		if bytes.Contains(text, []byte(dash)) {
			text = bytes.ReplaceAll(text, []byte(dash), []byte("— cairn-audit "))
		}
	}
	if err != nil || !bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) {
		return text, err
	}
	if text, err = auditFields(text, field); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// auditFields returns a field of each JSON object in a text, one after the other.
func auditFields(text []byte, field string) (values []byte, err error) {
	type object struct {
		Key        string `json:"key"`
		Checkpoint string `json:"checkpoint"`
		Proof      string `json:"proof"`
	}
	objects := json.NewDecoder(bytes.NewReader(bytes.ReplaceAll(text, []byte("\ufeff"), nil))) // joined files have several marks
	for n := 1; ; n++ {
		var o struct {
			object
			Partitions []object `json:"partitions"` // from the HTTP API
			Value      string   `json:"value"`      // from `cairn consume cairn-audit`
		}
		if err := objects.Decode(&o); err == io.EOF {
			return values, nil
		} else if err != nil {
			return nil, fmt.Errorf("JSON value %d: %w", n, err)
		}
		for _, p := range o.Partitions {
			o.Checkpoint += p.Checkpoint
		}
		value := map[string]string{"key": o.Key, "proof": o.Proof, "checkpoint": o.Checkpoint + o.Value}[field]
		if value == "" {
			return nil, fmt.Errorf("JSON value %d has no %s", n, field)
		}
		values = append(append(values, value...), '\n')
	}
}
