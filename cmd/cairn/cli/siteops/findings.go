package siteops

import (
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
)

// PrintAcknowledgeable prints the result of doctor.Acknowledge.
func PrintAcknowledgeable(c *cobra.Command, all []api.Finding) error {
	out := cli.NewPrinter(c)
	if len(all) == 0 {
		out.Line("No finding needs to be acknowledged.")
		return nil
	}
	var rows [][]any
	for _, f := range all {
		text, _, _ := strings.Cut(f.Text, "; `cairn acknowledge ")
		rows = append(rows, []any{f.Code, f.Subject, text})
	}
	return out.Table([]string{"CODE", "SUBJECT", "TEXT"}, rows)
}
