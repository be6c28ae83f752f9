package group

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/cmd/cairn/internal/cli"
	"cairn/cmd/cairn/internal/kafkaops"
	"cairn/cmd/cairn/internal/sharemember"
	"cairn/platform/plaintext"
)

// Command returns `cairn group`.
func Command() *cobra.Command {
	c := &cobra.Command{Use: "group", Short: "List, describe, reset, configure and delete consumer groups and share groups"}
	cli.AddBootstrap(c)
	cli.Group(c)
	c.AddCommand(cli.Repeatable(groupList()), cli.Repeatable(groupDescribe()), cli.Repeatable(groupReset()), groupDelete(), cli.Repeatable(groupSettings()), groupAlter())
	return c
}

func groupList() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List consumer groups and share groups", Args: cobra.NoArgs,
		Example: "  cairn group list",
		RunE: func(c *cobra.Command, _ []string) error {
			adm, err := cli.Admin(c)
			if err != nil {
				return err
			}
			defer adm.Close()
			groups, err := adm.ListGroups(c.Context())
			if err != nil {
				return fmt.Errorf("list groups: %w", err)
			}
			classic, err := adm.ListGroupsByType(c.Context(), []string{"classic"})
			if err != nil {
				return fmt.Errorf("list groups: %w", err)
			}
			var rows [][]any
			for _, g := range groups.Sorted() {
				kind := "consumer"
				if _, ok := classic[g.Group]; ok {
					kind = "classic"
				} else if g.ProtocolType == "share" {
					kind = "share"
				}
				rows = append(rows, []any{g.Group, g.State, g.ProtocolType, kind})
			}
			return cli.NewPrinter(c).Table([]string{"GROUP", "STATE", "PROTOCOL", "TYPE"}, rows)
		},
	}
}

func groupDescribe() *cobra.Command {
	return &cobra.Command{
		Use: "describe GROUP…", Short: "Show the members, offsets and lag of groups", Args: cobra.MinimumNArgs(1),
		Example: "  cairn group describe readers",
		RunE: func(c *cobra.Command, names []string) error {
			adm, err := cli.Admin(c)
			if err != nil {
				return err
			}
			defer adm.Close()
			kafkaops.AwaitCoordinators(c.Context(), adm.FindGroupCoordinators, names...)
			lags, err := adm.Lag(c.Context(), names...)
			if err != nil {
				return fmt.Errorf("describe groups: %w", kafkaops.FirstCause(err))
			}
			for _, g := range lags.Sorted() {
				if g.State == "Dead" || errors.Is(g.Error(), kerr.GroupIDNotFound) {
					if share, ok := findShareGroup(c.Context(), adm, g.Group); ok {
						if err := describeShareGroup(c.Context(), cli.NewPrinter(c), adm, share); err != nil {
							return err
						}
						continue
					}
					if served, err := consumerGroupLag(c.Context(), adm, g.Group); err == nil {
						g = served
					}
				}
				if err := g.Error(); err != nil {
					return fmt.Errorf("describe group %s: %w", g.Group, err)
				}
				if err := describeGroup(cli.NewPrinter(c), g); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

func describeGroup(out cli.Printer, g kadm.DescribedGroupLag) error {
	if g.State == "Dead" {
		return fmt.Errorf("group %s does not exist", g.Group)
	}
	bound := ""
	var rows [][]any
	for _, l := range g.Lag.Sorted() {
		member, host := "-", "-"
		if l.Member != nil {
			member, host = l.Member.MemberID, l.Member.ClientHost
		}
		if l.Lag < 0 { // for example, the partition is offline
			bound, l.End.Offset = "at least ", -1
		}
		rows = append(rows, []any{g.Group, l.Topic, l.Partition, l.Commit.At, l.End.Offset, l.Lag, member, host})
	}
	out.Line(fmt.Sprintf("Group %s: %s, %s, lag %s%d", plaintext.EscapeName(g.Group), g.State, cli.Count(len(g.Members), "member"), bound, g.Lag.Total()))
	return out.Table([]string{"GROUP", "TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "MEMBER", "HOST"}, rows)
}

func groupReset() *cobra.Command {
	c := &cobra.Command{
		Use: "reset GROUP", Short: "Reset the committed offsets of a group that has no active members", Args: cobra.ExactArgs(1),
		Example: "  cairn group reset readers --topic sensors --to start\n  cairn group reset readers --topic sensors --to '2026-03-14 08:00' --dry-run",
	}
	topic := c.Flags().String("topic", "", "topic whose offsets to reset")
	to := c.Flags().String("to", "", "where the group resumes reading each partition: "+kafkaops.PositionForms)
	offset := c.Flags().Int64("offset", -1, "offset to commit for every partition, instead of --to; if it is out of range for a partition, that partition's start or end offset is used")
	partitions := c.Flags().Int32SliceP("partition", "p", nil, "reset only these partitions, as a comma-separated list (default: all)")
	share := c.Flags().Bool("share", false, "if the group does not exist, create a share group instead of a consumer group")
	dryRun := c.Flags().Bool("dry-run", false, "print the new offsets without committing them")
	c.RunE = func(c *cobra.Command, args []string) error {
		if c.Flags().Changed("offset") && *offset < 0 {
			return cli.Usage("--offset %d, want 0 or more", *offset)
		}
		if *topic == "" || (*to == "") == (*offset < 0) {
			return cli.Usage("specify --topic and exactly one of --to start, --to end, --to TIME or --offset N")
		}
		target := kafkaops.Position{Kind: kafkaops.AtOffset, Offset: *offset}
		var err error
		if *to != "" {
			if target, err = kafkaops.ParsePosition("to", *to); err != nil {
				return err
			}
		}
		client, err := cli.Kafka(c)
		if err != nil {
			return err
		}
		defer client.Close()
		spans, err := kafkaops.ListSpans(c.Context(), client, []string{*topic}, *partitions, target, false)
		if err != nil {
			return err
		}
		var offsets kadm.Offsets
		for _, s := range spans {
			offsets.AddOffset(s.Topic, s.Partition, s.From, -1)
		}
		if *share {
			if err := sharemember.CheckSupport(c.Context(), client); err != nil {
				return err
			}
		}
		if *dryRun {
			cli.Note(c, "these offsets were not committed (--dry-run)")
		} else {
			err = setOffsets(c.Context(), kadm.NewClient(client), args[0], offsets, *share)
		}
		if *share && errors.Is(err, kerr.GroupIDNotFound) {
			return fmt.Errorf("group %s is not a share group: choose another name, or leave out --share", args[0])
		}
		if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.NonEmptyGroup) {
			return fmt.Errorf("group %s has active members: stop them before you reset its offsets; `cairn group describe %[1]s` lists them", args[0])
		}
		if err != nil {
			return fmt.Errorf("reset the offsets of group %s: %w", args[0], err)
		}
		var rows [][]any
		for _, o := range offsets.Sorted() {
			rows = append(rows, []any{args[0], o.Topic, o.Partition, o.At})
		}
		return cli.NewPrinter(c).Table([]string{"GROUP", "TOPIC", "PARTITION", "COMMITTED"}, rows)
	}
	return c
}
