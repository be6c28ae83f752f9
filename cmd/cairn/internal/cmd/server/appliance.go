//go:build appliance

package server

import (
	"context"
	"io"
	"os"
	"strings"

	"cairn/configs"
	"cairn/engine/console"
	"cairn/platform/appliance"
)

// RunAsInit runs cairn as the machine's init process if it has PID 1, and returns otherwise. This
// code is compiled only into the binary for the bootable cairn image, which keeps the regular
// binary smaller.
func RunAsInit(run func(ctx context.Context, args []string, in io.Reader, out, errs io.Writer) int) {
	if os.Getpid() != 1 {
		return
	}
	machineImage = true
	appliance.Run(appliance.Program{
		Settings: configs.ForMachineWith(MachineFiles),
		SiteFile: LoadInitialSite,
		OnTrial:  func(kept <-chan struct{}) { machineUpdateKept = kept },
		Run: func(ctx context.Context, pages []appliance.Page, args []string, out, errs io.Writer) int {
			for _, p := range pages {
				s := console.Section{Path: p.Path, Title: p.Title, Handler: p.Handler, StreamBytesMax: p.BytesMax, Here: "only an admin can change the machine: create one with `cairn user create NAME --role admin`"}
				if p.Viewers {
					s.For, s.Here = console.Viewers, ""
				}
				machineSections = append(machineSections, s)
			}
			return run(ctx, args, strings.NewReader(""), out, errs)
		},
	})
}
