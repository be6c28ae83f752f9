package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"

	"cairn/engine/api"
	"cairn/engine/kafka/loss"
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
	c.Flags().Bool("yes", false, "do not ask before records are lost")
	return c
}

// IsInteractive reports whether a command may ask a question that earlier releases did not. A
// script must not block, even if it runs in a terminal.
func IsInteractive(c *cobra.Command) bool {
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
	if !WarnOfLoss(c, all...) || !IsInteractive(c) {
		return nil
	}
	if !Confirm(c, fmt.Sprintf("Continue %s?", plaintext.EscapeName(targetOf(c.Context()).String()))) {
		return ErrDeclined
	}
	return c.Flags().Set("yes", "true")
}

// BacklogsBesideKafka returns the connectors' backlogs in a Kafka command's cluster, if they can be
// read at once. A script that names only Kafka's address does not wait for another port.
func BacklogsBesideKafka(c *cobra.Command) []api.Backlog {
	_, hasKafka := AddressGiven(c, "bootstrap")
	_, hasHTTP := AddressGiven(c, "http")
	if hasKafka && !hasHTTP && !hasAddress(c) && targetOf(c.Context()).context == "" && !IsInteractive(c) {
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
	var all api.Backlogs
	_ = APIArea{}.Call(ctx, at, http.MethodGet, "/connector-backlogs", nil, &all) // it needs a role
	return all.Items
}

// ConfirmingLoss makes a command confirm the loss of each resource that its arguments name.
func ConfirmingLoss(c *cobra.Command, lossOf func(c *cobra.Command, name string) loss.Loss) *cobra.Command {
	c.PreRunE = func(c *cobra.Command, names []string) error {
		var all []loss.Loss
		for _, name := range names {
			all = append(all, lossOf(c, name))
		}
		return ConfirmLoss(c, all...)
	}
	return AddYes(c)
}

// Uncounted reports whether a request to count records has failed although the change may succeed.
func Uncounted(err error) bool {
	return err != nil && (errors.Is(err, ErrOlderRelease) || (Unavailable(err) && !isDialError(err)))
}
