package security

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/auth/acl"
	"cairn/engine/kafka/kafkaadmin"
)

// ACLCommand returns `cairn acl`.
func ACLCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "acl", Short: "Manage the ACLs that authorize Kafka and MQTT clients",
		Long: "Manage the ACLs that authorize Kafka clients. ACLs are enforced after `cairn security enable`, or\n" +
			"if authorizer.class.name is set in the [kafka] table of the configuration file. To change them, run\n" +
			"this command on a node's machine as root or as a member of the group cairn, or log in as a user\n" +
			"with the admin role. With --mqtt, the commands manage MQTT ACLs instead, through the HTTP API.",
	}
	cli.AddBootstrap(c)
	cli.AddHTTP(c)
	cli.Group(c)
	c.AddCommand(
		cli.Repeatable(aclAdd("allow", "Allow a user to perform operations on resources")),
		cli.Repeatable(aclAdd("deny", "Deny a user operations on resources, even if another ACL allows them")),
		cli.Repeatable(aclRemove()), cli.Repeatable(aclList()),
	)
	return c
}

// aclResourceFlags are the flags that select the resources and the client host of an ACL.
type aclResourceFlags struct {
	topics, groups, transactions *[]string
	mqtt                         *[]string
	cluster                      *bool
	host                         *string
}

func addACLResourceFlags(c *cobra.Command) aclResourceFlags {
	return aclResourceFlags{
		topics:       c.Flags().StringArray("topic", nil, "topic that the ACL applies to (repeatable); readings* matches every topic whose name starts with readings, and * matches all topics"),
		groups:       c.Flags().StringArray("group", nil, "consumer group that the ACL applies to (repeatable); app* matches every group whose name starts with app"),
		transactions: c.Flags().StringArray("transactional-id", nil, "transactional id that the ACL applies to (repeatable); app* matches every id that starts with app"),
		mqtt:         c.Flags().StringArray("mqtt", nil, "MQTT topic filter that the ACL applies to (repeatable), for the operations read, write and all; the level {user} stands for the client's user name"),
		cluster:      c.Flags().Bool("cluster", false, "select Kafka's Cluster resource, whose ACLs control cluster-wide operations"),
		host:         c.Flags().String("host", "", "client IP address that the ACL applies to (default: any address)"),
	}
}

func (o aclResourceFlags) named() bool {
	return len(*o.topics)+len(*o.groups)+len(*o.transactions) > 0 || *o.cluster
}

// resources returns an ACL with only a type, a pattern and a name for each resource that the flags
// select. It returns a usage error if they select none.
func (o aclResourceFlags) resources() (all []acl.Binding, _ error) {
	if !o.named() {
		return nil, cli.Usage("no resource specified: use --topic, --group, --transactional-id or --cluster, or --mqtt")
	}
	add := func(t acl.ResourceType, names ...string) {
		for _, name := range names {
			b := acl.Binding{Type: t, Pattern: acl.Literal, Name: name}
			if prefix, cut := strings.CutSuffix(name, acl.Wildcard); cut && prefix != "" {
				b.Pattern = acl.Prefixed
				b.Name = prefix
			}
			all = append(all, b)
		}
	}
	add(acl.Topic, *o.topics...)
	add(acl.Group, *o.groups...)
	add(acl.TransactionalID, *o.transactions...)
	if *o.cluster {
		add(acl.Cluster, acl.ClusterName)
	}
	return all, nil
}

// filters returns the filters that select a principal's ACLs with the given operations, on the
// resources that the flags select, or else on all.
func (o aclResourceFlags) filters(principal string, operations []kadm.ACLOperation) (all []kmsg.DeleteACLsRequestFilter) {
	resources := []acl.Binding{{Type: acl.AnyType, Pattern: acl.AnyPattern}}
	if named, err := o.resources(); err == nil {
		resources = named
	}
	hosts := []*string{nil}
	if *o.host != "" {
		hosts = slices.CompactFunc([]*string{o.host, new(acl.CanonicalHost(*o.host))}, func(a, b *string) bool { return *a == *b })
	}
	for _, r := range resources {
		f := kmsg.DeleteACLsRequestFilter{
			ResourceType: kmsg.ACLResourceType(r.Type), ResourcePatternType: kmsg.ACLResourcePatternType(r.Pattern),
			Principal: &principal, PermissionType: kmsg.ACLPermissionTypeAny,
		}
		if o.named() {
			f.ResourceName = &r.Name
		}
		for _, f.Operation = range operations {
			for _, f.Host = range hosts {
				all = append(all, f)
			}
		}
	}
	return all
}

// principalOf returns the ACL principal of a user name.
func principalOf(user string) string {
	if strings.HasPrefix(user, acl.UserPrefix) {
		return user
	}
	return acl.UserPrefix + user
}

func operationsOf(words []string) ([]kadm.ACLOperation, error) {
	var operations []kadm.ACLOperation
	for _, word := range words {
		o, err := kmsg.ParseACLOperation(word)
		if err != nil || o <= kmsg.ACLOperationAny {
			return nil, cli.Usage("unknown operation %q; valid operations are read, write, create, delete, alter, describe, describe-configs, alter-configs, "+
				"cluster-action, idempotent-write and all", word)
		}
		operations = append(operations, o)
	}
	return operations, nil
}

func aclAdd(verb, short string) *cobra.Command {
	c := &cobra.Command{
		Use: verb + " USER OPERATION…", Short: short, Args: cobra.MinimumNArgs(2),
		Long: short + ".\n\n" +
			"Valid operations are read, write, create, delete, alter, describe, describe-configs,\n" +
			"alter-configs, cluster-action, idempotent-write and all. The user * matches all users.",
		Example: "  cairn acl " + verb + " sensor-7 write --topic readings\n  cairn acl " + verb + " dashboard read --topic 'readings*' --group dashboard\n" +
			"  cairn acl " + verb + " '*' write --mqtt 'plant/{user}/#'",
	}
	on := addACLResourceFlags(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(*on.mqtt) > 0 {
			return addMQTTACLs(c, on, verb, args)
		}
		operations, err := operationsOf(args[1:])
		if err != nil {
			return err
		}
		template := acl.Binding{Principal: principalOf(args[0]), Host: acl.CanonicalHost(cmp.Or(*on.host, acl.Wildcard)), Permission: acl.Allow}
		if verb == "deny" {
			template.Permission = acl.Deny
		}
		acls, err := on.expand(template, operations)
		if err != nil {
			return err
		}
		client, err := cli.Kafka(c)
		if err != nil {
			return err
		}
		adm := kadm.NewClient(client)
		defer adm.Close()
		made, err := createACLs(c.Context(), client, verb, acls)
		if made > 0 {
			err = errors.Join(err, cli.NewPrinter(c).Result("Created "+cli.Count(made, "ACL")+".", map[string]any{"user": args[0], "created": made}))
			noteUnknownUser(c, adm, principalOf(args[0]))
		}
		return err
	}
	return c
}

func aclRemove() *cobra.Command {
	c := &cobra.Command{
		Use: "remove USER [OPERATION…]", Short: "Remove a user's allow and deny ACLs", Args: cobra.MinimumNArgs(1),
		Long: "Remove the user's allow and deny ACLs that match the given operations and resources. If you give\n" +
			"no operation, all operations match. If you give no resource flag, all Kafka resources and all MQTT\n" +
			"topic filters match. The command then needs the HTTP API too, unless you add --all-kafka.",
		Example: "  cairn acl remove sensor-7 write --topic readings\n  cairn acl remove sensor-7",
	}
	on := addACLResourceFlags(c)
	anyFilter := c.Flags().Bool("all-mqtt", false, "select the user's MQTT ACLs, whatever their filter")
	onlyKafka := c.Flags().Bool("all-kafka", false, "select the user's Kafka ACLs, whatever their resource, and no MQTT ACL")
	c.RunE = func(c *cobra.Command, args []string) error {
		if flag := cli.FirstSet(c, "mqtt", "all-mqtt", "topic", "group", "transactional-id", "cluster"); *onlyKafka && flag != "" {
			return cli.Usage("--all-kafka cannot be combined with --%s", flag)
		}
		if len(*on.mqtt) > 0 || *anyFilter {
			return removeMQTTACLs(c, on, args, *anyFilter)
		}
		operations, err := operationsOf(args[1:])
		if err != nil {
			return err
		}
		if len(operations) == 0 {
			operations = []kadm.ACLOperation{kadm.OpAny}
		}
		client, err := cli.Kafka(c)
		if err != nil {
			return err
		}
		defer client.Close()
		gone, errs := kafkaadmin.DeleteACLs(c.Context(), client, on.filters(principalOf(args[0]), operations))
		failed := cmp.Or(errs...)
		mqttToo := !*onlyKafka && !on.named() && *on.host == "" // an MQTT ACL has no host
		removed := cli.Count(gone, "ACL")
		if mqttToo && (failed == nil || errors.Is(failed, kerr.SecurityDisabled)) { // MQTT needs no authorizer
			more, err := removeMQTTACLsBesideKafka(c, args[0], operations)
			if err != nil {
				return fmt.Errorf("removed %s of Kafka, but the user may still have MQTT ACLs (--all-kafka ignores them): %w", removed, err)
			}
			if more > 0 {
				removed += " and " + cli.Count(more, "MQTT ACL")
				gone += more
				failed = nil
			}
		}
		if failed != nil {
			return fmt.Errorf("remove: %w", explained(failed))
		}
		return cli.NewPrinter(c).Result("Removed "+removed+".", map[string]any{"user": args[0], "removed": gone})
	}
	return c
}

func aclList() *cobra.Command {
	c := &cobra.Command{
		Use: "list [USER]", Short: "List ACLs", Args: cobra.MaximumNArgs(1),
		Long: "List the Kafka ACLs, and then the MQTT ACLs if there are any. The MQTT ACLs need the HTTP API, and\n" +
			"a note says so if they cannot be read. With --json, the command prints only the Kafka ACLs, or\n" +
			"with --mqtt only the MQTT ACLs.",
		Example: "  cairn acl list\n  cairn acl list sensor-7",
	}
	mqtt := c.Flags().Bool("mqtt", false, "list only the MQTT ACLs")
	c.RunE = func(c *cobra.Command, args []string) error {
		if *mqtt {
			return listMQTTACLs(c, args)
		}
		adm, err := cli.Admin(c)
		if err != nil {
			return err
		}
		defer adm.Close()
		var who []string
		if len(args) > 0 {
			who = []string{principalOf(args[0])}
		}
		found, err := adm.DescribeACLs(c.Context(), kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations(kadm.OpAny).
			Allow(who...).AllowHosts().Deny(who...).DenyHosts())
		if err != nil {
			return fmt.Errorf("list ACLs: %w", err)
		}
		var rows [][]any
		for _, f := range found {
			if errors.Is(f.Err, kerr.SecurityDisabled) { // MQTT needs no authorizer
				if err := listMQTTACLsBesideKafka(c, args); err != nil {
					return err
				}
			}
			if f.Err != nil {
				return fmt.Errorf("list ACLs: %w", kafkaops.Explained(f.Err, f.ErrMessage))
			}
			for _, d := range f.Described {
				name := d.Name
				if d.Pattern == kadm.ACLPatternPrefixed {
					name += acl.Wildcard
				}
				rows = append(rows, []any{strings.TrimPrefix(d.Principal, acl.UserPrefix), d.Host, cliName(d.Permission), cliName(d.Operation), cliName(d.Type), name})
			}
		}
		slices.SortFunc(rows, func(a, b []any) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
		if err := cli.NewPrinter(c).Table([]string{"USER", "HOST", "RULE", "OPERATION", "ON", "NAME"}, rows); err != nil {
			return err
		}
		return listMQTTACLsBesideKafka(c, args)
	}
	return c
}

// cliName returns the name of a Kafka enum value as the command line spells it: in lower case, with
// hyphens.
func cliName(word fmt.Stringer) string {
	return strings.ToLower(strings.ReplaceAll(word.String(), "_", "-"))
}
