package security

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
)

// TokenCommand returns `cairn token`.
func TokenCommand() *cobra.Command {
	c := &cobra.Command{Use: "token", Short: "Create, list, renew and revoke Kafka delegation tokens"}
	cli.AddBootstrap(c)
	cli.Group(c)
	c.AddCommand(tokenCreate(), cli.Repeatable(tokenList()), tokenRenew(), tokenRevoke())
	return c
}

func tokenCreate() *cobra.Command {
	c := &cobra.Command{
		Use: "create", Short: "Create a delegation token, and print its ID and its secret (HMAC)", Args: cobra.NoArgs,
		Example: "  cairn token create --max-life 7d --address node-1.lan --user anna --ca ca.pem",
	}
	life := c.Flags().Duration("max-life", 0, "time after which the token can no longer be renewed; 0 uses the broker's delegation.token.max.lifetime.ms")
	owner := c.Flags().String("owner", "", "user that the token acts as (default: the authenticated user)")
	renewers := c.Flags().StringArray("renewer", nil, "another user who may renew the token (repeatable)")
	c.RunE = kafkaops.Run(func(c *cobra.Command, client *kgo.Client, _ []string) error {
		request := kadm.CreateDelegationToken{MaxLifetime: orBrokerDefault(*life)}
		if *owner != "" {
			request.Owner = new(userPrincipal(*owner))
		}
		for _, name := range *renewers {
			request.Renewers = append(request.Renewers, userPrincipal(name))
		}
		t, err := kadm.NewClient(client).CreateDelegationToken(c.Context(), request)
		if err != nil {
			return fmt.Errorf("create a delegation token: %w", err)
		}
		return cli.NewPrinter(c).Table([]string{"TOKEN", "HMAC", "OWNER", "EXPIRES", "RENEWABLE UNTIL"}, [][]any{{
			t.TokenID, base64.StdEncoding.EncodeToString(t.HMAC), t.Owner.Name, cli.TimeOrDash(t.ExpiryTimestamp.UnixMilli()), cli.TimeOrDash(t.MaxTimestamp.UnixMilli()),
		}})
	})
	return c
}

func userPrincipal(name string) kadm.Principal {
	return kadm.Principal{Type: "User", Name: strings.TrimPrefix(name, "User:")}
}

// orBrokerDefault replaces a duration of 0 with the -1 ms that selects the broker's default.
func orBrokerDefault(d time.Duration) time.Duration {
	if d <= 0 {
		return -time.Millisecond
	}
	return d
}

func tokenList() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the delegation tokens that you may see, without their secrets", Args: cobra.NoArgs,
		Example: "  cairn token list --user anna --ca ca.pem",
		RunE: kafkaops.Run(func(c *cobra.Command, client *kgo.Client, _ []string) error {
			tokens, err := kadm.NewClient(client).DescribeDelegationTokens(c.Context())
			if err != nil {
				return fmt.Errorf("list delegation tokens: %w", err)
			}
			var rows [][]any
			for _, t := range tokens {
				renewers := []string{}
				for _, r := range t.Renewers {
					renewers = append(renewers, r.Name)
				}
				rows = append(rows, []any{t.TokenID, t.Owner.Name, renewers, cli.TimeOrDash(t.ExpiryTimestamp.UnixMilli()), cli.TimeOrDash(t.MaxTimestamp.UnixMilli())})
			}
			return cli.NewPrinter(c).Table([]string{"TOKEN", "OWNER", "RENEWERS", "EXPIRES", "RENEWABLE UNTIL"}, rows)
		}),
	}
}

// tokenHMAC looks up a token's secret, so that the secret need not appear on a command line.
func tokenHMAC(ctx context.Context, adm *kadm.Client, id string) ([]byte, error) {
	tokens, err := adm.DescribeDelegationTokens(ctx)
	if err != nil {
		return nil, fmt.Errorf("list delegation tokens: %w", err)
	}
	for _, t := range tokens {
		if t.TokenID == id {
			return t.HMAC, nil
		}
	}
	return nil, fmt.Errorf("token %q does not exist, or you may not see it; `cairn token list` shows your tokens", id)
}

func tokenRenew() *cobra.Command {
	c := &cobra.Command{
		Use: "renew TOKEN", Short: "Postpone the expiry of a delegation token", Args: cobra.ExactArgs(1),
		Example: "  cairn token renew --for 1d --user anna --ca ca.pem 3q2TgSlUQBKm0yWv8Zr1xA",
	}
	period := c.Flags().Duration("for", 0, "time from now at which the token expires; 0 uses the broker's delegation.token.expiry.time.ms")
	c.RunE = kafkaops.Run(func(c *cobra.Command, client *kgo.Client, args []string) error {
		adm := kadm.NewClient(client)
		hmac, err := tokenHMAC(c.Context(), adm, args[0])
		if err != nil {
			return err
		}
		expiry, err := adm.RenewDelegationToken(c.Context(), hmac, orBrokerDefault(*period))
		if err != nil {
			return fmt.Errorf("renew token %s: %w", args[0], err)
		}
		expires := cli.TimeOrDash(expiry.UnixMilli())
		return cli.NewPrinter(c).Result("The token expires at "+expires+".", map[string]any{"token": args[0], "expires": expires})
	})
	return c
}

func tokenRevoke() *cobra.Command {
	return &cobra.Command{
		Use: "revoke TOKEN", Short: "Expire a delegation token now", Args: cobra.ExactArgs(1), Aliases: []string{"expire"},
		Example: "  cairn token revoke --user anna --ca ca.pem 3q2TgSlUQBKm0yWv8Zr1xA",
		RunE: kafkaops.Run(func(c *cobra.Command, client *kgo.Client, args []string) error {
			adm := kadm.NewClient(client)
			hmac, err := tokenHMAC(c.Context(), adm, args[0])
			if err != nil {
				return err
			}
			if _, err := adm.ExpireDelegationToken(c.Context(), hmac, -time.Millisecond); err != nil {
				return fmt.Errorf("revoke token %s: %w", args[0], err)
			}
			return cli.NewPrinter(c).Result("Revoked the token.", map[string]any{"token": args[0], "revoked": true})
		}),
	}
}
