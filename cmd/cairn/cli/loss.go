package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"

	"cairn/engine/kafka/loss"
	"cairn/platform/plaintext"
	"cairn/platform/terminal"

	"github.com/spf13/cobra"
)

// lossesShown limits the warnings of a change of many topics or groups.
const lossesShown = 20

// ErrDeclined means that the user has answered a question with no.
var ErrDeclined = errors.New("nothing was changed")

var errNeedsYes = errors.New("nothing was changed: a script needs --yes to accept this loss")

// AddYes adds the flag for ConfirmLoss.
func AddYes(c *cobra.Command) *cobra.Command {
	c.Flags().Bool("yes", false, "do not ask for confirmation; required in a script if the change discards a connector's backlog or shortens retention")
	return c
}

// IsInteractive reports whether a command may ask for confirmation. A script must not block, even
// if it runs in a terminal.
func IsInteractive(c *cobra.Command) bool {
	in, isFile := c.InOrStdin().(*os.File)
	errs, _ := c.ErrOrStderr().(*os.File)
	yes, _ := c.Flags().GetBool("yes")
	return !yes && isFile && errs != nil && terminal.Is(errs) && terminal.Typed(in)
}

// WarnOfLoss describes the losses that affect records or have risks, and reports whether any
// affects records.
func WarnOfLoss(c *cobra.Command, all ...loss.Loss) bool {
	all = slices.DeleteFunc(slices.Clone(all), func(l loss.Loss) bool { return !l.Warns() })
	slices.SortStableFunc(all, func(a, b loss.Loss) int { return cmp.Compare(b.Records, a.Records) })
	for _, l := range all[:min(len(all), lossesShown)] {
		Warn(c, "warning: %s", plaintext.EscapeName(l.String()))
	}
	if more := len(all) - lossesShown; more > 0 {
		Warn(c, "warning: and %s", Count(more, "more "+all[0].Kind))
	}
	return slices.ContainsFunc(all, loss.Loss.Loses)
}

// ConfirmLoss is WarnOfLoss, and then asks a person who has typed the command. A script fails without
// --yes if a loss needs consent. ConfirmLoss asks only once, even if the command is Repeatable.
func ConfirmLoss(c *cobra.Command, all ...loss.Loss) error {
	if !WarnOfLoss(c, all...) {
		return nil
	}
	if !IsInteractive(c) && !slices.ContainsFunc(all, loss.Loss.NeedsConsent) {
		return nil
	}
	return RequireConsent(c)
}

// RequireConsent follows the warning of a loss that the command does not name. Without --yes, it
// asks a person, and fails in a script.
func RequireConsent(c *cobra.Command) error {
	if yes, _ := c.Flags().GetBool("yes"); yes {
		return nil
	}
	if !IsInteractive(c) {
		return errNeedsYes
	}
	if !Confirm(c, fmt.Sprintf("Continue %s?", plaintext.EscapeName(targetOf(c.Context()).String()))) {
		return ErrDeclined
	}
	return c.Flags().Set("yes", "true")
}

// ConfirmVersion is ConfirmLoss for the preview of one version of a resource. It returns the version
// that the change must name, which is empty unless a person was asked: the answer may take minutes.
func ConfirmVersion(c *cobra.Command, l loss.Loss, version string) (string, error) {
	if !l.Loses() || !IsInteractive(c) {
		version = ""
	}
	return version, ConfirmLoss(c, l)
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
