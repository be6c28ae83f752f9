package machine

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/platform/appliance/status"
	"cairn/platform/plaintext"
)

func machineDisks() *cobra.Command {
	return &cobra.Command{
		Use: "disks", Short: "List the machine's disks, and show the progress of a move to another disk", Args: cobra.NoArgs,
		Example: "  cairn machine disks",
		RunE: func(c *cobra.Command, _ []string) error {
			var response api.ApplianceDisks
			if err := cli.CallAPI(c, http.MethodGet, "/appliance/disks", nil, &response); err != nil {
				return err
			}
			return printDisks(cli.NewPrinter(c), disksOf(response))
		},
	}
}

// disksOf converts a response to the form that --json prints.
func disksOf(response api.ApplianceDisks) status.DiskList {
	list := status.DiskList{Disks: []status.Disk{}, Move: (*status.MoveStatus)(response.Move)}
	for _, d := range response.Disks {
		list.Disks = append(list.Disks, status.Disk{
			Name: d.Name, Model: d.Model, Serial: d.Serial, Bus: d.Bus, Bytes: int64(d.Bytes),
			Holds: d.Holds, System: d.System, Data: d.Data, EraseCode: d.EraseCode,
		})
	}
	return list
}

func printDisks(out cli.Printer, got status.DiskList) error {
	if out.JSON {
		return out.Object(got)
	}
	var rows [][]any
	for _, d := range got.Disks {
		rows = append(rows, []any{d.Name, d.Bus, cmp.Or(d.Model, "-"), cmp.Or(d.Serial, "-"), status.FormatBytes(d.Bytes), diskUse(d), cmp.Or(d.EraseCode, "-"), d.Holds})
	}
	if err := out.Table([]string{"DEVICE", "BUS", "MODEL", "SERIAL", "SIZE", "IN USE", "ERASE CODE", "HOLDS"}, rows); err != nil {
		return err
	}
	if got.Move != nil {
		out.Line(plaintext.EscapeName(describeDiskMove(*got.Move)))
	}
	return nil
}

func diskUse(d status.Disk) string {
	switch {
	case d.System && d.Data:
		return "system, data"
	case d.System:
		return "system"
	case d.Data:
		return "data"
	}
	return "-"
}

func describeDiskMove(m status.MoveStatus) string {
	what := "the move of the data to " + m.Disk
	if m.Purpose == status.PurposeInstall {
		what = "the installation on " + m.Disk
	}
	switch m.State {
	case status.MoveCopying:
		return fmt.Sprintf("%s is running: %d%%", what, m.Percent)
	case status.MoveWaiting:
		return what + " waits until the cluster can keep working without this machine"
	case status.MoveFailed:
		return what + " failed: " + m.Error
	}
	return what + " is " + m.State
}

func machineInstall() *cobra.Command {
	return machineMove(status.PurposeInstall, &cobra.Command{
		Use: "install DISK", Short: "Move the system and the data from the USB stick or SD card to another disk",
		Long: "Move the system to DISK, together with the data unless they are on a data disk. The machine then\n" +
			"reboots from DISK, and the old disk can no longer start this node.",
		Example: "  cairn machine install nvme0n1\n  cairn machine install S649NX0T123456 --erase 3f9a-07c2-b5e1",
	})
}

func machineDataDisk() *cobra.Command {
	return machineMove(status.PurposeData, &cobra.Command{
		Use: "data-disk DISK", Short: "Move the data to a separate disk",
		Long:    "Move the node's data and the machine's settings to DISK. From then on, the node does not start\nwithout that disk.",
		Example: "  cairn machine data-disk sda\n  cairn machine data-disk S649NX0T123456 --erase 3f9a-07c2-b5e1",
	})
}

// machineMove completes a command that starts a move to another disk.
func machineMove(purpose string, c *cobra.Command) *cobra.Command {
	c.Args = cobra.ExactArgs(1)
	c.Long += "\n\nDISK is a serial number or a device name from `cairn machine disks`. The node keeps serving during\n" +
		"the copy, and stops for the last changes as soon as the cluster can keep working without it."
	erase := c.Flags().String("erase", "", "confirm that DISK may be erased, with its erase code from cairn machine disks; required unless DISK is blank")
	c.RunE = func(c *cobra.Command, args []string) error {
		err := cli.CallAPI(c, http.MethodPost, "/appliance/disks/move", api.ApplianceMoveRequest{Purpose: purpose, Disk: args[0], Erase: *erase}, nil)
		if err != nil {
			return err
		}
		return cli.NewPrinter(c).Result("the copy has started. Follow it with: cairn machine disks", map[string]any{"ok": true})
	}
	return c
}
