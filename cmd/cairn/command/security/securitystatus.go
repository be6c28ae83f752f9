package security

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/auth/policy"
	"cairn/engine/control/doctor"
	"cairn/engine/control/security"
)

func securityStatus() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the security policy and every listener of every node; exit code 1 if there is a problem", Args: cobra.NoArgs,
		Long: "Show the cluster's security policy, and what each listener of each node requires of clients. A\n" +
			"listener on the network is shown as other machines see it. The exit code is 1 if the nodes\n" +
			"differ in security, or if a node may not enforce the policy.",
		Example: "  cairn security status",
		RunE: func(c *cobra.Command, _ []string) error {
			var got security.Status
			if err := cli.HTTPCall(c, http.MethodGet, "/security", nil, &got); err != nil {
				return err
			}
			if err := printSecurity(cli.NewPrinter(c), got); err != nil {
				return err
			}
			for _, f := range got.Findings {
				if f.Grade == doctor.Bad {
					return errors.New("the cluster has a security problem")
				}
			}
			return nil
		},
	}
}

func describeWaivers(waivers policy.Waivers) string {
	var all []string
	for _, protocol := range policy.Protocols {
		var lacks []string
		w := waivers[protocol]
		for i, waived := range []bool{w.Login, w.TLS, w.ACLs} {
			if waived {
				lacks = append(lacks, [...]string{"logins", "TLS", "ACLs"}[i])
			}
		}
		if lacks == nil && w.Administration {
			lacks = []string{"logins for managing users"}
		}
		if lacks != nil {
			all = append(all, protocol+" without "+strings.Join(lacks, ", "))
		}
	}
	return strings.Join(all, "; ")
}

func printSecurity(out cli.Printer, got security.Status) error {
	if out.JSON {
		return out.Object(got)
	}
	if p := got.Policy; p != nil {
		out.Line(fmt.Sprintf("Policy: authentication %s, TLS %s, ACLs %s", p.Authentication, p.TLS, p.ACLs))
	} else {
		out.Line("Policy: none; `cairn security enable` applies the same requirements to every port, also on loopback")
	}
	if got.Inherited != nil {
		out.Line("Kept from before the upgrade: " + describeWaivers(got.Inherited.Waivers) + "; `cairn security access end` ends that")
	}
	var rows [][]any
	var notes []string
	for _, n := range got.Nodes {
		for _, l := range n.Listeners {
			acls, listener := "-", l.Service
			if l.Service == "kafka" && l.Name != "" { // a name such as PLAINTEXT does not say what is required
				listener += ", named " + l.Name
			}
			if l.Service == "kafka" || l.Service == "mqtt" {
				acls = cmp.Or(string(l.ACLs), string(n.ACLs), "unknown")
			}
			rows = append(rows, []any{n.ID, listener, l.Address, cmp.Or(string(l.Authentication), "unknown"), l.TLS, acls})
		}
		if n.Peer != "" && got.NodePort != "" {
			rows = append(rows, []any{n.ID, "between nodes", n.Peer, got.NodePort, got.NodePort, "-"})
		}
		switch n.State {
		case "offline":
			notes = append(notes, fmt.Sprintf("Node %d is offline, so its client listeners are unknown.", n.ID))
		case "silent":
			notes = append(notes, fmt.Sprintf("Node %d did not report its settings, so only its Kafka listeners are known.", n.ID))
		}
	}
	if err := out.Table([]string{"NODE", "LISTENER", "ADDRESS", "AUTHENTICATION", "TLS", "ACLS"}, rows); err != nil {
		return err
	}
	for _, note := range notes {
		out.Line(note)
	}
	for _, f := range got.Findings {
		label := "Note: "
		if f.Grade == doctor.Bad {
			label = "Problem: "
		}
		out.Line(label + f.Text)
	}
	return nil
}
