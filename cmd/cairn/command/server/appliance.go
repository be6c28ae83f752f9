//go:build appliance

package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"time"

	"cairn/cmd/cairn/cli/joining"
	"cairn/configs"
	"cairn/engine/auth"
	"cairn/engine/control/cluster"
	"cairn/engine/node"
	"cairn/platform/appliance"
	"cairn/platform/appliance/status"
	"cairn/platform/discovery"
	"cairn/platform/identity"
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
		Assets:   node.ConsoleFiles().Handler, FindCluster: findCluster, SharedSettings: configs.SharedSettings,
		WithoutMembership: configs.WithoutMembership,
		WithNetwork:       configs.WithNetwork,
		AfterReset:        configs.AfterReset,
		HashPassword:      auth.HashPassword,
		WithAdminHash:     configs.WithAdminHash,
		OnTrial: func(kept <-chan struct{}, rollBack func(reason string)) {
			machineUpdateKept = kept
			machineRollBack = rollBack
		},
		Run: func(ctx context.Context, operations *status.Operations, args []string, out, errs io.Writer) int {
			if operations != nil {
				machine = operations
				machinePeers = operations.Peers
			}
			return run(ctx, args, strings.NewReader(""), out, errs)
		},
	})
}

// findCluster implements appliance.Program.FindCluster.
func findCluster(ctx context.Context, secret identity.Secret, address string) (_ string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if address == "" {
		if address, err = joining.FindCluster(ctx, secret.Text(), ""); err != nil {
			return "", errors.New("no cluster with this join secret was found: enter the address of one of its nodes")
		}
	}
	if u, err := url.Parse(address); err == nil && u.Host != "" { // the URL of the console
		address = u.Hostname()
	}
	address = strings.TrimSuffix(address, ":9600")
	list, _, err := configs.Addresses(strings.TrimPrefix(address, "cairn join "), joining.LinkPort)
	if err != nil || len(list) != 1 {
		return "", fmt.Errorf("the cluster's address is %.100q, want a host, and its port if that is not 9601", address)
	}
	if _, err := cluster.FetchCA(ctx, new(discovery.Network).DialContext, list[0], secret); err != nil {
		return "", fmt.Errorf("cannot join the cluster at %s: %w", list[0], err)
	}
	return list[0], nil
}
