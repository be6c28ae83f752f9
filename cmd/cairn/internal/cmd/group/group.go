package group

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/internal/cli"
	"cairn/cmd/cairn/internal/kafkaops"
	"cairn/cmd/cairn/internal/sharemember"
	"cairn/engine/api/kafkaadmin"
	"cairn/platform/plaintext"
)

// Command returns `cairn group`.
func Command() *cobra.Command {
	c := &cobra.Command{Use: "group", Short: "List, describe, reset, configure and delete consumer groups and share groups"}
	cli.AddBootstrap(c)
	cli.Group(c)
	c.AddCommand(cli.Repeatable(groupList()), cli.Repeatable(groupDescribe()), cli.Repeatable(groupReset()), groupDelete(), cli.Repeatable(groupSettings()), groupAlter(),
		cli.Repeatable(groupAcknowledge()))
	return c
}

func groupList() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List consumer groups and share groups", Args: cobra.NoArgs,
		Example: "  cairn group list",
		RunE: kafkaops.Run(func(c *cobra.Command, client *kgo.Client, _ []string) error {
			adm := kadm.NewClient(client)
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
		}),
	}
}

func groupDescribe() *cobra.Command {
	return &cobra.Command{
		Use: "describe GROUP…", Short: "Show the members, offsets and lag of groups", Args: cobra.MinimumNArgs(1),
		Example: "  cairn group describe readers",
		RunE: kafkaops.Run(func(c *cobra.Command, client *kgo.Client, names []string) error {
			groups := loadGroups(c.Context(), client, names...)
			kafkaadmin.MeasureLag(c.Context(), client, groups)
			for _, name := range slices.Sorted(maps.Keys(groups)) {
				if err := describeGroup(cli.NewPrinter(c), groups[name]); err != nil {
					return err
				}
			}
			return nil
		}),
	}
}

func loadGroups(ctx context.Context, client *kgo.Client, names ...string) map[string]*kafkaadmin.Group {
	kafkaops.AwaitCoordinators(ctx, kadm.NewClient(client).FindGroupCoordinators, names...)
	return kafkaadmin.LoadGroups(ctx, client, names...)
}

// describeGroup prints a row for each partition. An unknown number is -1.
func describeGroup(out cli.Printer, g *kafkaadmin.Group) error {
	if g.Err != nil {
		return fmt.Errorf("describe group %s: %w", g.Name, g.Err)
	}
	kind, headings := "Group", []string{"GROUP", "TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "MEMBER", "HOST"}
	if g.Type == kafkaadmin.ShareType {
		kind, headings = "Share group", []string{"GROUP", "TOPIC", "PARTITION", "START", "END", "LAG", "MEMBERS"}
	}
	var rows [][]any
	for _, p := range g.Partitions {
		members := []any{"-", "-"}
		if p.Share {
			members = []any{len(p.Members)}
		} else if n := len(p.Members); n > 0 {
			members = []any{p.Members[n-1].ID, p.Members[n-1].Host}
		}
		rows = append(rows, slices.Concat([]any{g.Name, p.Topic, p.Partition, p.Committed, p.End, p.Lag()}, members, []any{p.DeletedUnread()}))
	}
	lag, complete := g.Total(kafkaadmin.Position.Lag)
	summary := fmt.Sprint(lag)
	if !complete { // for example, a partition is offline
		summary = "at least " + summary
	}
	if deleted, _ := g.Total(kafkaadmin.Position.DeletedUnread); deleted > 0 {
		summary += fmt.Sprintf(", %d deleted unread", deleted)
	}
	out.Line(fmt.Sprintf("%s %s: %s, %s, lag %s", kind, plaintext.EscapeName(g.Name), g.State, cli.Count(len(g.Members), "member"), summary))
	return out.Table(append(headings, "DELETED UNREAD"), rows)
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
		var rows [][]any
		offsets := map[int32]int64{}
		for _, s := range spans {
			offsets[s.Partition] = s.From
			rows = append(rows, []any{args[0], s.Topic, s.Partition, s.From})
		}
		if *share {
			if err := sharemember.CheckSupport(c.Context(), client); err != nil {
				return err
			}
		}
		if *dryRun {
			cli.Note(c, "these offsets were not committed (--dry-run)")
		} else {
			// Loading also waits while the coordinator starts, which the reset of a share group would not.
			g := loadGroups(c.Context(), client, args[0])[args[0]]
			err = kafkaadmin.ResetOffsets(c.Context(), client, g, *share, map[string]map[int32]int64{*topic: offsets})
		}
		if *share && errors.Is(err, kerr.GroupIDNotFound) {
			return fmt.Errorf("group %s is not a share group: choose another name, or leave out --share", args[0])
		}
		if errors.Is(err, kerr.NonEmptyGroup) {
			return fmt.Errorf("group %s has active members: stop them before you reset its offsets; `cairn group describe %[1]s` lists them", args[0])
		}
		if err != nil {
			return fmt.Errorf("reset the offsets of group %s: %w", args[0], err)
		}
		return cli.NewPrinter(c).Table([]string{"GROUP", "TOPIC", "PARTITION", "COMMITTED"}, rows)
	}
	return c
}
