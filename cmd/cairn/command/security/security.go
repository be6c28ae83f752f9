package security

import (
	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
)

// Command returns `cairn security`.
func Command() *cobra.Command {
	c := &cobra.Command{Use: "security", Short: "Show and change the security settings that apply to the whole cluster"}
	cli.AddHTTP(c)
	cli.Group(c)
	c.AddCommand(securityStatus(), securityEnable(), securityDisable(), securityAccess(), securityRotateCA())
	return c
}
