package zk

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/ensemble/subtree"
)

// Command returns `cairn zk`.
func Command() *cobra.Command {
	c := &cobra.Command{Use: "zk", Short: "Read and write znodes of a ZooKeeper server"}
	c.PersistentFlags().Var(cli.NewServers("CAIRN_SERVERS", "2181", true), "servers", "ZooKeeper connect string: a comma-separated list of host:port, optionally followed by a chroot path [env: CAIRN_SERVERS]")
	c.PersistentFlags().String("auth", "", "user:password for ZooKeeper's digest authentication, in the zk commands")
	cli.AddLogin(c)
	cli.Group(c)
	c.AddCommand(zkGet(), zkList(), zkSet(), zkCreate(), zkDelete(), zkStat(), zkWatch(), zkGetACL(), zkSetACL())
	return c
}

// zkRun returns a command body that connects to ZooKeeper and calls f.
func zkRun(f func(c *cobra.Command, conn *cli.Znodes, args []string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		conn, err := cli.ZooKeeper(c)
		if err != nil {
			return err
		}
		defer conn.Close()
		if err := f(c, conn, args); err != nil {
			return fmt.Errorf("%s %s: %w", c.Name(), args[0], err)
		}
		return nil
	}
}

func zkGet() *cobra.Command {
	return &cobra.Command{
		Use: "get PATH", Short: "Print a znode's data", Args: cobra.ExactArgs(1),
		Example: "  cairn zk get /app/leader",
		RunE: zkRun(func(c *cobra.Command, conn *cli.Znodes, args []string) error {
			data, stat, err := conn.Get(args[0])
			if err != nil {
				return err
			}
			out := cli.NewPrinter(c)
			if out.JSON {
				return out.Object(map[string]any{"path": args[0], "data": string(data), "version": stat.Version})
			}
			_, err = fmt.Fprintf(out.W, "%s\n", out.Payload(data))
			return err
		}),
	}
}

func zkList() *cobra.Command {
	c := &cobra.Command{
		Use: "ls PATH", Short: "List a znode's children", Args: cobra.ExactArgs(1),
		Example: "  cairn zk ls /\n  cairn zk ls /app --recursive",
	}
	recursive := c.Flags().BoolP("recursive", "r", false, "list all descendants")
	c.RunE = zkRun(func(c *cobra.Command, conn *cli.Znodes, args []string) error {
		path := cli.OrRoot(strings.TrimSuffix(args[0], "/"))
		if *recursive {
			return listDescendants(cli.NewPrinter(c), conn, path)
		}
		names, _, err := conn.Children(path)
		out := cli.NewPrinter(c)
		for _, name := range names {
			printZnode(out, name, subtree.Child(path, name))
		}
		return err
	})
	return c
}

func listDescendants(out cli.Printer, conn *cli.Znodes, root string) error {
	skip := subtree.Skipping(root, zk.ErrNoNode, zk.ErrNoAuth)
	return conn.Lister().Walk(root, subtree.Visitor{Enter: func(path string, err error) error {
		if path != root {
			printZnode(out, path, path)
		}
		return skip(path, err)
	}})
}

func printZnode(out cli.Printer, shown, path string) {
	out.Line(shown)
	if out.JSON {
		_ = out.Object(map[string]any{"path": path})
	}
}

func zkSet() *cobra.Command {
	c := &cobra.Command{
		Use: "set PATH DATA", Short: "Replace a znode's data", Args: cobra.ExactArgs(2),
		Example: "  cairn zk set /app/leader node-2\n  cairn zk set /app/leader node-3 --version 1",
	}
	version := c.Flags().Int32("version", -1, "set the data only if the znode has this version; -1 matches any version")
	c.RunE = zkRun(func(c *cobra.Command, conn *cli.Znodes, args []string) error {
		stat, err := conn.Set(args[0], []byte(args[1]), *version)
		if err != nil {
			return err
		}
		return printStat(cli.NewPrinter(c), args[0], stat)
	})
	return c
}

func zkCreate() *cobra.Command {
	c := &cobra.Command{
		Use: "create PATH [DATA]", Short: "Create a znode", Args: cobra.RangeArgs(1, 2),
		Example: "  cairn zk create /app/leader node-1 --parents\n  cairn zk create /app/jobs/job- --sequential",
	}
	sequence := c.Flags().BoolP("sequential", "s", false, "create a sequential znode, whose name ends in a sequence number")
	parents := c.Flags().BoolP("parents", "p", false, "also create any missing parent znodes")
	aclText := c.Flags().String("acl", "world:anyone:cdrwa", "ACL of the znode, but not of its parents, as a comma-separated list of SCHEME:ID:PERMISSIONS")
	ifNotExists := cli.AddIfNotExists(c, "znode")
	var acl []zk.ACL
	c.PreRunE = func(c *cobra.Command, _ []string) (err error) {
		acl, err = ParseZKACL(*aclText)
		return errors.Join(err, cli.Exclusive(c, []string{"if-not-exists", "sequential"}))
	}
	c.RunE = zkRun(func(c *cobra.Command, conn *cli.Znodes, args []string) error {
		var data []byte
		if len(args) == 2 {
			data = []byte(args[1])
		}
		if *parents {
			if err := conn.CreateParents(args[0]); err != nil {
				return err
			}
		}
		flags := int32(0)
		if *sequence {
			flags = zk.FlagSequence
		}
		path, err := conn.Create(args[0], data, flags, acl)
		if *ifNotExists && errors.Is(err, zk.ErrNodeExists) {
			return cli.AlreadyExists(c, "znode", "path", args[0])
		}
		if err != nil {
			return err
		}
		out := cli.NewPrinter(c)
		out.Line(path)
		if out.JSON {
			return out.Object(map[string]any{"path": path})
		}
		return nil
	})
	return c
}

func zkDelete() *cobra.Command {
	c := &cobra.Command{
		Use: "rm PATH", Short: "Delete a znode", Args: cobra.ExactArgs(1),
		Example: "  cairn zk rm /app/leader\n  cairn zk rm /app --recursive",
	}
	recursive := c.Flags().BoolP("recursive", "r", false, "also delete all of the znode's descendants")
	c.RunE = zkRun(func(c *cobra.Command, conn *cli.Znodes, args []string) (err error) {
		what := "znode " + args[0]
		if *recursive {
			if what += " and its descendants"; args[0] == "/" {
				what = "the descendants of /"
			}
			err = deleteBelow(conn, args[0])
		} else {
			err = conn.Delete(args[0], -1)
		}
		if err != nil {
			return err
		}
		cli.Changed(c, "Deleted %s", what)
		return cli.NewPrinter(c).Result("", map[string]any{"path": args[0], "deleted": true})
	})
	return c
}

// deleteBelow deletes a subtree, apart from the root znode.
func deleteBelow(conn *cli.Znodes, root string) error {
	return subtree.Change{Lister: conn.Lister(), Enter: subtree.Skipping(root, zk.ErrNoNode), Apply: func(paths []string) error {
		return conn.DeleteAll(slices.DeleteFunc(paths, func(path string) bool { return path == "/" }))
	}}.Run(root)
}

func zkStat() *cobra.Command {
	return &cobra.Command{
		Use: "stat PATH", Short: "Show a znode's version, timestamps and ephemeral owner", Args: cobra.ExactArgs(1),
		Example: "  cairn zk stat /app/leader",
		RunE: zkRun(func(c *cobra.Command, conn *cli.Znodes, args []string) error {
			ok, stat, err := conn.Exists(args[0])
			if err == nil && !ok {
				err = zk.ErrNoNode
			}
			if err != nil {
				return err
			}
			return printStat(cli.NewPrinter(c), args[0], stat)
		}),
	}
}

func printStat(out cli.Printer, path string, s *zk.Stat) error {
	return out.Table([]string{"PATH", "VERSION", "CHILDREN", "BYTES", "CREATED", "MODIFIED", "CZXID", "MZXID", "OWNER"}, [][]any{{
		path, s.Version, s.NumChildren, s.DataLength,
		time.UnixMilli(s.Ctime).UTC().Format(time.RFC3339), time.UnixMilli(s.Mtime).UTC().Format(time.RFC3339),
		fmt.Sprintf("0x%x", s.Czxid), fmt.Sprintf("0x%x", s.Mzxid), fmt.Sprintf("0x%x", s.EphemeralOwner),
	}})
}

func zkWatch() *cobra.Command {
	return &cobra.Command{
		Use: "watch PATH", Short: "Watch a znode and its list of children, and print each event until interrupted", Args: cobra.ExactArgs(1),
		Example: "  cairn zk watch /app/leader",
		RunE: func(c *cobra.Command, args []string) error {
			conn, err := cli.ZooKeeper(c)
			if err != nil {
				return err
			}
			defer conn.Close()
			return watchZnode(cli.NewPrinter(c), conn, args[0])
		},
	}
}

// watchZnode prints events on a znode and on its list of children. It sets the one-shot watches
// again after each event.
func watchZnode(out cli.Printer, conn *cli.Znodes, path string) error {
	for {
		_, _, changed, err := conn.ExistsW(path)
		if err != nil {
			return fmt.Errorf("watch %s: %w", path, err)
		}
		_, _, children, err := conn.ChildrenW(path)
		if err != nil && !errors.Is(err, zk.ErrNoNode) {
			return fmt.Errorf("watch %s: %w", path, err)
		}
		var e zk.Event
		select {
		case e = <-changed:
		case e = <-children:
		}
		if e.Err != nil || e.Type == zk.EventNotWatching {
			return fmt.Errorf("watch %s ended: connection lost", path)
		}
		out.Line(fmt.Sprintf("%s %s", e.Type, conn.Shown(e.Path)))
		if out.JSON {
			_ = out.Object(map[string]any{"event": e.Type.String(), "path": conn.Shown(e.Path)})
		}
	}
}
