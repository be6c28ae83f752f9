package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	groups "cairn/engine/broker/group"
	"cairn/engine/kafka/loss"
	"cairn/engine/kafka/retry"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func groupDelete() *cobra.Command {
	c := &cobra.Command{
		Use: "delete GROUP…", Short: "Delete groups and their offsets",
		Example: "  cairn group delete readers\n  cairn group delete --idle 24h --dry-run",
	}
	idle := c.Flags().Duration("idle", 0, "delete every group that has had no members and no offset commits for this long; use this flag instead of GROUP arguments")
	dryRun := c.Flags().Bool("dry-run", false, "list the groups that --idle would delete, without deleting them")
	c.Args = func(c *cobra.Command, names []string) error {
		switch byIdle := c.Flags().Changed("idle"); {
		case byIdle && len(names) > 0:
			return cli.Usage("specify either group names or --idle")
		case *idle < 0:
			return cli.Usage("--idle %v, want 0s or more", *idle)
		case byIdle:
			return nil
		case *dryRun:
			return cli.Usage("--dry-run requires --idle")
		}
		return cobra.MinimumNArgs(1)(c, names)
	}
	c.RunE = kafkaops.Run(func(c *cobra.Command, client *kgo.Client, names []string) error {
		adm := kadm.NewClient(client)
		if len(names) == 0 {
			return deleteIdleGroups(c, client, *idle, *dryRun)
		}
		if err := cli.ConfirmLoss(c, loss.OfGroupDeletion(c.Context(), client, names...)...); err != nil {
			return err
		}
		deleted, err := deleteGroups(c.Context(), adm, names, func(error) bool { return false })
		for _, name := range deleted {
			cli.Changed(c, "Deleted group %s", name)
		}
		return err
	})
	return c
}

// deleteIdleGroups deletes the groups that have been idle for the given time, and prints them. With
// dryRun, it only prints them.
func deleteIdleGroups(c *cobra.Command, client *kgo.Client, idle time.Duration, dryRun bool) error {
	adm := kadm.NewClient(client)
	var listed kadm.ListedGroups
	err := retry.Do(c.Context(), func() (err error) {
		listed, err = adm.ListGroups(c.Context(), groups.IdleFilter(idle))
		return err
	})
	if err != nil {
		return fmt.Errorf("list idle groups: %w", err)
	}
	names := listed.Groups()
	if !dryRun && len(names) > 0 {
		if err := cli.ConfirmLoss(c, loss.OfGroupDeletion(c.Context(), client, names...)...); err != nil {
			return err
		}
		changedSince := func(err error) bool {
			return errors.Is(err, kerr.NonEmptyGroup) || errors.Is(err, kerr.GroupIDNotFound)
		}
		names, err = deleteGroups(c.Context(), adm, names, changedSince)
	}
	out := cli.NewPrinter(c)
	if len(names) > 0 {
		var rows [][]any
		for _, name := range names {
			rows = append(rows, []any{name})
		}
		err = errors.Join(err, out.Table([]string{"GROUP"}, rows))
	}
	out.Line(IdleSummary(len(listed), len(names), dryRun))
	return err
}

// IdleSummary returns the summary line: how many idle groups were found and deleted.
func IdleSummary(found, deleted int, dryRun bool) string {
	switch {
	case found == 0:
		return "No group has been idle for that long. Nothing was deleted."
	case dryRun:
		return fmt.Sprintf("Would delete %s. Nothing was deleted (--dry-run).", cli.Count(found, "idle group"))
	case deleted < found:
		return fmt.Sprintf("Deleted %d of %s.", deleted, cli.Count(found, "idle group"))
	}
	return fmt.Sprintf("Deleted %s.", cli.Count(deleted, "idle group"))
}

// groupsPerDeletion is the maximum number of groups in one DeleteGroups request. It also bounds the
// batch of tombstones that the broker writes for the request.
const groupsPerDeletion = 100

// deleteGroups deletes groups and returns the names of those that were deleted. The returned error
// leaves out the failures for which the ignore callback returns true.
func deleteGroups(ctx context.Context, adm *kadm.Client, names []string, ignore func(error) bool) (deleted []string, _ error) {
	var failed []error
	for chunk := range slices.Chunk(slices.Compact(slices.Sorted(slices.Values(names))), groupsPerDeletion) {
		// A repeated deletion would report a missing group, so wait for the coordinators with a read.
		retry.While(ctx, func() bool {
			described, err := adm.DescribeGroups(ctx, chunk...)
			return retry.Transient(err) || slices.ContainsFunc(described.Sorted(), func(g kadm.DescribedGroup) bool { return retry.Transient(g.Err) })
		})
		results, err := adm.DeleteGroups(ctx, chunk...)
		if err != nil {
			return deleted, errors.Join(append(failed, fmt.Errorf("delete groups: %w", err))...)
		}
		for _, g := range results.Sorted() {
			if g.Err == nil {
				deleted = append(deleted, g.Group)
			} else if !ignore(g.Err) {
				failed = append(failed, fmt.Errorf("delete group %s: %w", g.Group, g.Err))
			}
		}
	}
	return deleted, errors.Join(failed...)
}
