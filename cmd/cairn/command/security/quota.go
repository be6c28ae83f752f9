package security

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/auth/quota"
	"cairn/engine/base/quantity"
)

// QuotaCommand returns `cairn quota`.
func QuotaCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "quota", Short: "Manage the quotas of Kafka clients",
		Long: "A quota applies to a user, a client id, a combination of both, or an IP address. The name * sets\n" +
			"the default for clients that have no quota of their own. Each node enforces quotas separately.\n" +
			"The quotas are " + strings.Join(quota.Names[:], ", ") + ".",
	}
	cli.AddBootstrap(c)
	cli.Group(c)
	c.AddCommand(cli.Repeatable(quotaSet()), cli.Repeatable(quotaRemove()), cli.Repeatable(quotaList()))
	return c
}

// quotaEntityFlags are the flags that select a quota's client id and IP address. The user is a
// positional argument.
type quotaEntityFlags struct{ client, ip *string }

func addQuotaEntityFlags(c *cobra.Command) quotaEntityFlags {
	return quotaEntityFlags{
		client: c.Flags().String("client-id", "", "client.id that the quota applies to"),
		ip:     c.Flags().String("ip", "", "client IP address that the connection_creation_rate quota applies to"),
	}
}

// entity returns the quota entity and the remaining arguments. The first argument is the user,
// unless it is the name of a quota.
func (o quotaEntityFlags) entity(args []string) (kadm.ClientQuotaEntity, []string, error) {
	user := ""
	if len(args) > 0 {
		name, _, _ := strings.Cut(args[0], "=")
		if _, is := quota.KindOf(name); !is {
			user, args = args[0], args[1:]
		}
	}
	var e kadm.ClientQuotaEntity
	for _, part := range []struct{ kind, name string }{{"user", user}, {"client-id", *o.client}, {"ip", *o.ip}} {
		switch part.name {
		case "":
		case "*":
			e = append(e, kadm.ClientQuotaEntityComponent{Type: part.kind})
		default:
			e = append(e, kadm.ClientQuotaEntityComponent{Type: part.kind, Name: &part.name})
		}
	}
	if len(e) == 0 {
		return nil, nil, cli.Usage("specify a user, --client-id or --ip")
	}
	return e, args, nil
}

func quotaSet() *cobra.Command {
	c := &cobra.Command{
		Use: "set [USER] QUOTA=VALUE…", Short: "Set Kafka client quotas", Args: cobra.MinimumNArgs(1),
		Example: "  cairn quota set sensor-7 producer_byte_rate=100KB consumer_byte_rate=200000\n" +
			"  cairn quota set --client-id '*' request_percentage=25\n  cairn quota set --ip '*' connection_creation_rate=10",
	}
	of := addQuotaEntityFlags(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		entity, args, err := of.entity(args)
		if err != nil {
			return err
		}
		var ops []kadm.AlterClientQuotaOp
		for _, arg := range args {
			name, text, _ := strings.Cut(arg, "=")
			value, err := strconv.ParseFloat(quantity.WithoutUnit(name, text), 64)
			if _, is := quota.KindOf(name); !is || err != nil {
				return cli.Usage("invalid quota %q: want QUOTA=NUMBER, where QUOTA is one of %s", arg, strings.Join(quota.Names[:], ", "))
			}
			ops = append(ops, kadm.AlterClientQuotaOp{Key: name, Value: value})
		}
		if len(ops) == 0 {
			return cli.Usage("specify at least one quota, such as producer_byte_rate=100000; valid quotas are %s", strings.Join(quota.Names[:], ", "))
		}
		return alterQuotas(c, entity, ops, "is now limited")
	}
	return c
}

func quotaRemove() *cobra.Command {
	c := &cobra.Command{
		Use: "remove [USER] [QUOTA…]", Short: "Remove Kafka client quotas", Long: "Remove the named quotas of a user, client id or IP address. Without a quota name, remove all of\n" +
			"its quotas.",
		Example: "  cairn quota remove sensor-7 producer_byte_rate",
	}
	of := addQuotaEntityFlags(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		entity, names, err := of.entity(args)
		if err != nil {
			return err
		}
		if len(names) == 0 {
			of := quota.Entity{IP: quota.Part{Is: entity[0].Type == "ip"}}
			for kind, name := range quota.Names {
				if of.CheckRate(quota.Kind(kind), 1) == nil {
					names = append(names, name)
				}
			}
		}
		var ops []kadm.AlterClientQuotaOp
		for _, name := range names {
			if _, is := quota.KindOf(name); !is {
				return cli.Usage("unknown quota %q; valid quotas are %s", name, strings.Join(quota.Names[:], ", "))
			}
			ops = append(ops, kadm.AlterClientQuotaOp{Key: name, Remove: true})
		}
		return alterQuotas(c, entity, ops, "is no longer limited by "+strings.Join(names, ", "))
	}
	return c
}

func alterQuotas(c *cobra.Command, entity kadm.ClientQuotaEntity, ops []kadm.AlterClientQuotaOp, done string) error {
	adm, err := cli.Admin(c)
	if err != nil {
		return err
	}
	defer adm.Close()
	altered, err := adm.AlterClientQuotas(c.Context(), []kadm.AlterClientQuotaEntry{{Entity: entity, Ops: ops}})
	for _, a := range altered {
		err = errors.Join(err, kafkaops.Explained(a.Err, a.ErrMessage))
	}
	if err != nil {
		return fmt.Errorf("quotas of %s: %w", describe(entity), err)
	}
	return cli.NewPrinter(c).Result(describe(entity)+" "+done+".", map[string]any{"altered": true})
}

// describe returns a description of a quota entity, such as "user anna, client-id web".
func describe(entity kadm.ClientQuotaEntity) string {
	var parts []string
	for _, part := range entity {
		parts = append(parts, part.Type+" "+nameIn(entity, part.Type))
	}
	return strings.Join(parts, ", ")
}

// nameIn returns the name of one component of an entity: "*" for the default entity, and "-" if the
// component is absent.
func nameIn(entity kadm.ClientQuotaEntity, kind string) string {
	for _, part := range entity {
		if part.Type == kind && part.Name == nil {
			return "*"
		}
		if part.Type == kind {
			return *part.Name
		}
	}
	return "-"
}

func quotaList() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List Kafka client quotas", Args: cobra.NoArgs,
		Example: "  cairn quota list",
		RunE: kafkaops.Run(func(c *cobra.Command, client *kgo.Client, _ []string) error {
			found, err := kadm.NewClient(client).DescribeClientQuotas(c.Context(), false, nil)
			if err != nil {
				return fmt.Errorf("list quotas: %w", err)
			}
			var rows [][]any
			for _, f := range found {
				for _, v := range f.Values {
					rows = append(rows, []any{nameIn(f.Entity, "user"), nameIn(f.Entity, "client-id"), nameIn(f.Entity, "ip"), v.Key, strconv.FormatFloat(v.Value, 'f', -1, 64)})
				}
			}
			slices.SortFunc(rows, func(a, b []any) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
			return cli.NewPrinter(c).Table([]string{"USER", "CLIENT ID", "IP", "QUOTA", "VALUE"}, rows)
		}),
	}
}
