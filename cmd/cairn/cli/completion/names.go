package completion

import (
	"context"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/contexts"
	"cairn/engine/api/client"
)

// Each lister uses the command's own protocol, so that it reaches the same cluster as the command.

var area = cli.APIArea{Feature: "completion", Timeout: timeout, ResponseBytesMax: cli.ResponseBytesMax}

func topics(c *cobra.Command) ([]string, error) {
	if cli.OwnAddressFlag(c) == "http" {
		return fromAPI(c, "/topics")
	}
	return fromKafka(c, func(adm *kadm.Client) ([]string, error) {
		all, err := adm.ListTopicsWithInternal(c.Context())
		return all.Names(), err
	})
}

func groups(c *cobra.Command) ([]string, error) {
	return fromKafka(c, func(adm *kadm.Client) ([]string, error) {
		all, err := adm.ListGroups(c.Context())
		return all.Groups(), err
	})
}

func users(c *cobra.Command) ([]string, error) {
	if cli.OwnAddressFlag(c) == "bootstrap" {
		return fromKafka(c, func(adm *kadm.Client) ([]string, error) {
			all, err := adm.DescribeUserSCRAMs(c.Context())
			return slices.Collect(maps.Keys(all)), err
		})
	}
	return fromAPI(c, "/users")
}

func connectors(c *cobra.Command) ([]string, error) { return fromAPI(c, "/connectors") }

func transforms(c *cobra.Command) ([]string, error) { return fromAPI(c, "/transforms") }

func models(c *cobra.Command) ([]string, error) { return fromAPI(c, "/models") }

func contextNames(c *cobra.Command) ([]string, error) {
	store, err := cli.ContextStore()
	if err != nil {
		return nil, err
	}
	f, err := store.Load()
	names := slices.Collect(maps.Keys(f.Contexts))
	if c.Name() == "use" {
		names = append(names, contexts.None)
	}
	return names, err
}

func fromKafka(c *cobra.Command, list func(*kadm.Client) ([]string, error)) ([]string, error) {
	if cli.OwnAddressFlag(c) != "bootstrap" {
		return nil, nil
	}
	adm, err := cli.Admin(c)
	if err != nil {
		return nil, err
	}
	defer adm.Close()
	return list(adm)
}

func fromAPI(c *cobra.Command, route string) ([]string, error) {
	return cli.FetchAPI(c, area, func(node *client.Client, ctx context.Context) (names []string, _ error) {
		err := client.List(ctx, node, route+"?limit=1000", func(item *struct {
			Name string `json:"name"`
		}) error {
			names = append(names, item.Name)
			return nil
		})
		return names, err
	})
}
