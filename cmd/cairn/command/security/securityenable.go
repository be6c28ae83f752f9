package security

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
)

func securityEnable() *cobra.Command {
	c := &cobra.Command{
		Use: "enable", Short: "Require authentication, TLS and ACLs on all nodes, without a restart", Args: cobra.NoArgs,
		Long: "Set the cluster's security policy: every Kafka, ZooKeeper, MQTT and HTTP client must authenticate\n" +
			"and use TLS, and ACLs are enforced, also on loopback and despite the setting anonymous. The\n" +
			"ports stay the same, and nodes that join later adopt the policy. The cluster must have an admin.\n\n" +
			"The command first lists the clients that the policy would refuse. If there are any, it asks for\n" +
			"confirmation. To reconfigure them without downtime, use --transition: each port then accepts\n" +
			"both old and reconfigured clients, until you run the command again without --transition.",
		Example: "  cairn security enable --transition\n  cairn security enable --dry-run\n  cairn security enable",
	}
	var q api.SecurityEnabling
	f := c.Flags()
	f.BoolVar(&q.Transition, "transition", false, "start a transition period: accept TLS, logins and ACL changes, but do not refuse any client yet")
	f.BoolVar(&q.DryRun, "dry-run", false, "only list the clients that the policy would refuse")
	f.BoolVar(&q.Force, "yes", false, "enable the policy without asking, even if it refuses clients")
	f.BoolVar(&q.NoAuthentication, "no-authentication", false, "do not require Kafka, ZooKeeper and MQTT clients to authenticate")
	f.BoolVar(&q.NoTLS, "no-tls", false, "do not require Kafka, ZooKeeper and MQTT clients to use TLS")
	f.BoolVar(&q.NoACLs, "no-acls", false, "do not enforce Kafka and MQTT ACLs")
	f.BoolVar(&q.OpenNodePort, "open-node-port", false, "leave the port for traffic between nodes unauthenticated, in order to add a node to a cluster that is defined by zoo.cfg")
	c.RunE = func(c *cobra.Command, _ []string) error { return enableSecurity(c, q) }
	return c
}

func enableSecurity(c *cobra.Command, q api.SecurityEnabling) error {
	out := cli.NewPrinter(c)
	got, err := changePolicy(c, http.MethodPut, q)
	if err != nil {
		return err
	}
	if err := printRefused(out, got, q); err != nil {
		return err
	}
	if !got.Applied && !q.DryRun {
		if out.JSON || !cli.Confirm(c, "Enable the policy and refuse these clients?") {
			return errors.Join(cli.PrintJSON(out, got), errors.New("nothing was changed, because the policy would refuse clients: "+
				"use --transition to reconfigure them without downtime, or --yes to refuse them"))
		}
		q.Force = true
		if got, err = changePolicy(c, http.MethodPut, q); err != nil {
			return err
		}
	}
	if q.DryRun {
		out.Line("Nothing was changed, because of --dry-run.")
		return cli.PrintJSON(out, got)
	}
	return printChange(out, got)
}

func securityDisable() *cobra.Command {
	return &cobra.Command{
		Use: "disable", Short: "Turn off all requirements of the security policy", Args: cobra.NoArgs,
		Long: "Turn off all requirements of the security policy. Clients on other machines still need TLS, a\n" +
			"login and an ACL, unless the setting anonymous opens their protocol. Users and ACLs are kept,\n" +
			"and the HTTP port requires a login for as long as the cluster has users.",
		Example: "  cairn security disable",
		RunE: func(c *cobra.Command, _ []string) error {
			got, err := changePolicy(c, http.MethodDelete, nil)
			if err != nil {
				return err
			}
			return printChange(cli.NewPrinter(c), got)
		},
	}
}

// printRefused lists the clients that a policy refuses or would refuse.
func printRefused(out cli.Printer, got policyChange, q api.SecurityEnabling) error {
	switch {
	case out.JSON:
		return nil
	case len(got.Refused) == 0:
		out.Line("The change refuses none of the clients that the nodes have seen since their last start, within the last 25 hours.")
	case q.Transition:
		out.Line("These clients will be refused when the transition period ends:")
	case got.Applied:
		out.Line("These clients are now refused:")
	default:
		out.Line("These clients would be refused:")
	}
	var rows [][]any
	for _, r := range got.Refused {
		seen := "now"
		if r.Connections == 0 {
			seen = (time.Duration(r.IdleSeconds) * time.Second).String() + " ago"
		}
		rows = append(rows, []any{r.Node, r.Service, r.Address, cmp.Or(r.ClientID, "-"), cmp.Or(r.User, "-"), seen, r.Reason})
	}
	if len(rows) > 0 {
		if err := out.Table([]string{"NODE", "SERVICE", "ADDRESS", "CLIENT ID", "USER", "CONNECTED", "REASON"}, rows); err != nil {
			return err
		}
	}
	if got.Omitted > 0 {
		out.Line("Not shown: " + cli.Count(int(got.Omitted), "more client") + ".")
	}
	for _, id := range got.Offline {
		out.Line(fmt.Sprintf("Node %d is offline, so its clients are unknown.", id))
	}
	return nil
}

// printChange reports a policy that has been set. It returns an error if an online node has not
// confirmed an active policy.
func printChange(out cli.Printer, got policyChange) error {
	p := got.Policy
	state := "unchanged"
	if got.Changed {
		state = "now"
	}
	out.Line(fmt.Sprintf("The security policy is %s: authentication %s, TLS %s, ACLs %s.", state, p.Authentication, p.TLS, p.ACLs))
	for _, id := range got.Offline {
		out.Line(fmt.Sprintf("Node %d adopts the policy when it reconnects to the cluster.", id))
	}
	switch {
	case got.SecuredNodePort && got.ZooCfg:
		out.Line("The nodes now authenticate each other. To add or replace a node, first run this command with --open-node-port.")
	case got.SecuredNodePort:
		out.Line("The nodes now authenticate each other. To add a node or replace a disk, use `cairn cluster invite` and `cairn join`.")
	}
	if p.InTransition() {
		out.Line("The policy refuses no client yet. Reconfigure the clients with `cairn client-config` and `cairn acl allow`,")
		out.Line("and then run this command again without --transition.")
	}
	if err := cli.PrintJSON(out, got); err != nil || !p.Active() {
		return err
	}
	return unconfirmed(got)
}

// unconfirmed returns an error if an online node has not confirmed a change.
func unconfirmed(got policyChange) error {
	if len(got.Unconfirmed) == 0 {
		return nil
	}
	return fmt.Errorf("the change is stored, but these nodes have not confirmed it: %s; run `cairn security status`", strings.Trim(fmt.Sprint(got.Unconfirmed), "[]"))
}
