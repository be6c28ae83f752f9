package cluster

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/ensemble"
)

func clusterEvict() *cobra.Command {
	return &cobra.Command{
		Use: "evict NODE", Short: "Permanently revoke the access of a node that may be stolen or compromised", Args: cobra.ExactArgs(1),
		Long: "Remove a node, revoke its key and replace the join secret, with immediate effect. The node's\n" +
			"disk still holds data, password hashes and the CA's private key, so the command lists what else\n" +
			"to replace. A node that is partitioned from the cluster learns of the eviction when it reconnects.\n" +
			"With encrypted machines, the command fails until every node has deleted its unlock keys for the node.",
		Example: "  cairn cluster evict 4",
		RunE: clusterRun(func(c *cobra.Command, got ensemble.Cluster, args []string) error {
			server, err := strconv.ParseUint(args[0], 10, 32)
			if _, err := lineOf(got, args[0], ""); err != nil && !isUnstarted(c, server) {
				return err
			}
			if err != nil {
				return cli.Usage("%q is not a node number", args[0])
			}
			before, unknown := fetchEncryption(c)
			var result api.NodeEviction
			if err := cli.CallAPI(c, http.MethodPost, fmt.Sprintf("/cluster/nodes/%d/eviction", server), nil, &result); err != nil {
				return err
			}
			var unrevoked error
			if mayHaveUnlockKeys(before, unknown) {
				unrevoked = awaitRevocation(c, int32(server), revocationTimeout)
			}
			disk := describeEvictedDisk(before, int32(server), unrevoked == nil)
			return errors.Join(printEviction(cli.NewPrinter(c), server, disk, result), unrevoked)
		}),
	}
}

// isUnstarted reports whether a node has joined the cluster but never started. Such a node is not
// listed as a member.
func isUnstarted(c *cobra.Command, server uint64) bool {
	secret, err := fetchSecret(c)
	return err == nil && server <= math.MaxInt32 && slices.Contains(secret.Unstarted, int32(server))
}

// nodeIDs formats a list of node IDs.
func nodeIDs(nodes []int32) string {
	ids := make([]string, len(nodes))
	for i, id := range nodes {
		ids[i] = strconv.Itoa(int(id))
	}
	return cli.SomeNames(ids)
}

// printEviction says what an eviction has changed, what the evicted disk still holds, and what to
// do next. It does not print the new join secret, because the output may end up in a log.
func printEviction(out cli.Printer, server uint64, disk string, result api.NodeEviction) error {
	out.Line(fmt.Sprintf("Removed node %d from the cluster, revoked its key, and replaced the join secret.", server))
	out.Line("Copies of the old join secret, such as secret files and spare disk images, no longer work.")
	if len(result.AlsoRevoked) > 0 {
		out.Line("Also revoked the keys of the nodes that had joined but never started, which must join again: " + nodeIDs(result.AlsoRevoked))
	}
	holds, steps := afterEviction(result)
	out.Line(fmt.Sprintf("\nThe disk of node %d %s:", server, disk))
	for _, item := range holds {
		out.Line("  - " + item)
	}
	out.Line("\nNext steps:")
	out.Line("  1. Save the new join secret, and put it in the other nodes' secret files, if any: cairn cluster secret")
	out.Line("If someone else may have the disk:")
	for i, step := range steps {
		out.Line(fmt.Sprintf("  %d. %s", i+2, step))
	}
	secrets := evictedSecrets{CAs: result.CAs, Users: result.Users, ZooKeeperUsers: result.ZooKeeperUsers, Tokens: result.Tokens}
	return cli.PrintJSON(out, evictionOutput{OK: true, Secrets: secrets, Unstarted: result.AlsoRevoked})
}

// evictionOutput is what `cairn cluster evict --json` prints.
type evictionOutput struct {
	OK        bool           `json:"ok"`
	Secrets   evictedSecrets `json:"secrets"`
	Unstarted []int32        `json:"unstarted,omitempty"`
}

// evictedSecrets counts the credentials on the evicted node's disk.
type evictedSecrets struct {
	CAs            int32    `json:"cas"`
	Users          int32    `json:"users"`
	ZooKeeperUsers []string `json:"zookeeper_users,omitempty"`
	Tokens         int32    `json:"tokens"`
}

// afterEviction returns what an evicted disk holds, and the steps that make its secrets useless.
func afterEviction(s api.NodeEviction) (holds, steps []string) {
	add := func(item string, remedies ...string) {
		holds = append(holds, item)
		steps = append(steps, remedies...)
	}
	add("all znodes, and the records of the node's partitions")
	const replaceCA = "Replace the CA, at once or with --overlap: cairn security rotate-ca"
	switch {
	case s.CAs == 1:
		add("the CA's private key, with which anyone can impersonate a node, or a user who has a certificate", replaceCA)
	case s.CAs > 1:
		add("the private keys of both the old and the new CA, with which anyone can impersonate a node, or a user who has a certificate",
			"Discard the new CA of the current overlap: cairn security rotate-ca --cancel", replaceCA)
	}
	const changePasswords = "Change every user's password, and then restart the nodes one at a time: cairn user passwd NAME"
	if s.Users > 0 {
		add("the password hashes of "+cli.Count(int(s.Users), "user")+", from which weak passwords can be guessed", changePasswords)
	}
	if len(s.ZooKeeperUsers) > 0 {
		add("hashes that are enough to log in to ZooKeeper as: " + cli.SomeNames(s.ZooKeeperUsers))
	}
	if s.Tokens > 0 {
		add("the delegation tokens", "Invalidate the delegation tokens: set a new delegation.token.secret.key on every node, and restart the nodes")
	}
	add("the key behind ZooKeeper session passwords, with which anyone can disrupt a session whose ID they know; it cannot be replaced")
	add("the node's configuration, with any key stores and passwords in it",
		"Replace the keys and passwords that were in the node's configuration",
		"Look for nodes and users that you did not add: cairn cluster members; cairn user list")
	return holds, steps
}
