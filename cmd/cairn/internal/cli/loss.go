package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"cairn/engine/api"
	"cairn/engine/api/client"
	"cairn/internal/loss"
	"cairn/platform/plaintext"
	"cairn/platform/terminal"

	"github.com/spf13/cobra"
)

// lossesShown limits the warnings of a change of many topics or groups.
const lossesShown = 20

// ErrDeclined means that the user has answered a question with no.
var ErrDeclined = errors.New("nothing was changed")

// AddYes adds the flag for ConfirmLoss.
func AddYes(c *cobra.Command) *cobra.Command {
	c.Flags().Bool("yes", false, "do not ask before records are lost; a script is never asked")
	return c
}

// Asks reports whether a command may ask a question that earlier releases did not. A script must not
// block, even if it runs in a terminal.
func Asks(c *cobra.Command) bool {
	in, isFile := c.InOrStdin().(*os.File)
	errs, _ := c.ErrOrStderr().(*os.File)
	yes, _ := c.Flags().GetBool("yes")
	return !yes && isFile && errs != nil && terminal.Is(errs) && terminal.Typed(in)
}

// WarnOfLoss describes the losses that affect records, and reports whether there are any.
func WarnOfLoss(c *cobra.Command, all ...loss.Loss) bool {
	all = slices.DeleteFunc(slices.Clone(all), func(l loss.Loss) bool { return !l.Loses() })
	slices.SortStableFunc(all, func(a, b loss.Loss) int { return cmp.Compare(b.Records, a.Records) })
	for _, l := range all[:min(len(all), lossesShown)] {
		Note(c, "warning: %s", plaintext.EscapeName(l.String()))
	}
	if more := len(all) - lossesShown; more > 0 {
		Note(c, "warning: and %s", Count(more, "more "+all[0].Kind))
	}
	return len(all) > 0
}

// ConfirmLoss is WarnOfLoss, and then asks a person who has typed the command. It returns ErrDeclined
// or nil. It asks only once, even if the command is Repeatable.
func ConfirmLoss(c *cobra.Command, all ...loss.Loss) error {
	if !WarnOfLoss(c, all...) || !Asks(c) {
		return nil
	}
	if !Confirm(c, fmt.Sprintf("Continue %s?", plaintext.EscapeName(targetOf(c.Context()).String()))) {
		return ErrDeclined
	}
	return c.Flags().Set("yes", "true")
}

// ConnectorsBesideKafka returns the connectors of a Kafka command's cluster, if they can be read at
// once. It is for a question: a script does not wait for a port that it has not named.
func ConnectorsBesideKafka(c *cobra.Command) []api.Connector {
	if !Asks(c) {
		return nil
	}
	outer := c.Context()
	defer c.SetContext(outer)
	own := &target{context: targetOf(outer).context, data: targetOf(outer).data} // messages go on naming Kafka's address
	ctx, cancel := context.WithTimeout(context.WithValue(outer, targetKey{}, own), localTimeout)
	defer cancel()
	c.SetContext(ctx)
	at, err := ConsoleBesideKafka(c, "http")
	if err != nil {
		return nil
	}
	all, _ := fetchFrom(ctx, at, APIArea{}, (*client.Client).Connectors) // it needs a role
	return all
}
