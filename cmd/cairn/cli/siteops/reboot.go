package siteops

import (
	"errors"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
)

var errWouldLock = errors.New("this machine is encrypted, and neither a peer nor a TPM can unlock it, " +
	"so it would stay locked at its next boot until you run `cairn machine unlock`. " +
	"Check that you have its recovery key, which `cairn machine settings` prints, and add --have-recovery-key")

// GuardReboot wraps the body of a command that reboots a machine, and adds a flag to the command.
// Without that flag, the command fails if the machine could not unlock itself afterwards.
func GuardReboot(c *cobra.Command, run func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	haveKey := c.Flags().Bool("have-recovery-key", false, "proceed even if the machine needs its recovery key at the next boot")
	return func(c *cobra.Command, args []string) error {
		var s api.ApplianceStatus
		if !*haveKey {
			// A machine that cannot report its status may need the reboot most.
			_ = cli.HTTPCallWithin(10*time.Second, c, http.MethodGet, api.Prefix+"/appliance", nil, &s)
		}
		if s.NeedsRecoveryKey {
			return errWouldLock
		}
		return run(c, args)
	}
}
