//go:build appliance

package main

import (
	"context"
	"io"
	"os"
	"strings"

	"cairn/configs"
	"cairn/engine/console"
	"cairn/platform/appliance"
)

// asMachine runs the program as all there is on a machine, if the kernel has started it first. Only
// the image's binary can do that: the others are spared what it takes.
func asMachine() {
	if os.Getpid() != 1 {
		return
	}
	appliance.Run(appliance.Program{
		Settings: configs.ForMachineWith(machineFiles),
		Run: func(ctx context.Context, pages []appliance.Page, args []string, out, errs io.Writer) int {
			for _, p := range pages {
				s := console.Section{Path: p.Path, Title: p.Title, Handler: p.Handler, StreamBytesMax: p.BytesMax, Here: "only an admin can change the machine: create one with `cairn user create NAME --role admin`"}
				if p.Viewers {
					s.For, s.Here = console.Viewers, ""
				}
				machineSections = append(machineSections, s)
			}
			return runWithin(ctx, args, strings.NewReader(""), out, errs)
		},
	})
}
