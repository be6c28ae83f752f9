package joining

import (
	"context"
	"errors"
	"fmt"
	"net"

	"cairn/cmd/cairn/cli"
	"cairn/configs"
	"cairn/platform/discovery"
	"cairn/platform/identity"
)

// LinkPort is the default port for traffic between nodes.
const LinkPort = "9601"

// OwnAddress returns the address at which other machines reach this machine. That is the address in
// the argument or, if the argument is empty, the machine's first LAN address.
func OwnAddress(given string) (string, error) {
	if given != "" {
		list, _, err := configs.Addresses(given, LinkPort)
		if err != nil || len(list) != 1 {
			return "", cli.Usage("--address %s: want host:port", given)
		}
		return list[0], nil
	}
	for _, a := range discovery.OwnAddresses() {
		if !a.IsLoopback() && !a.IsLinkLocalUnicast() {
			return net.JoinHostPort(a.String(), LinkPort), nil
		}
	}
	return "", errors.New("this machine has no network address yet: use --address to set the address at which other nodes reach it")
}

// FindCluster searches the LAN for a node of the cluster that has the given join secret. The last
// argument is an example of how to specify a node's address on the command line; the error shows
// that example if no node responds.
func FindCluster(ctx context.Context, secret, named string) (string, error) {
	s, err := identity.ParseSecret(secret)
	if err != nil {
		return "", err
	}
	ctx, end := context.WithCancel(ctx)
	defer end()
	address := ""
	err = FindMachines(ctx, new(discovery.Network), s, func(at string, waits bool) {
		if address == "" && !waits {
			address = at
			end()
		}
	})
	if err == nil && address == "" {
		err = fmt.Errorf("no node with this join secret was found on the LAN: specify its address, as in `%s`", named)
	}
	return address, err
}
