// Package schema is the command group `cairn schema`, which manages the schema registry through
// /api/v1. It starts no goroutine, and leaves all rules about schemas to the node.
package schema

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/format/schemafmt"
)

// Command returns `cairn schema`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use: "schema", Short: "Manage Avro, Protobuf and JSON schemas",
		Long: "A subject holds the versions of a schema. Serializers use the subjects TOPIC-value and TOPIC-key.\n" +
			"Changes need a node with --schema-registry-listen.",
	}
	cli.Group(c)
	cli.AddHTTP(c)
	c.AddCommand(createCommand(), checkCommand(), listCommand(), describeCommand(), getCommand(), alterCommand(), deleteCommand())
	return c
}

func call[T any](c *cobra.Command, method, path string, body any) (result T, _ error) {
	err := schemaArea.Send(c, method, path, body, &result)
	return result, err
}

func listCommand() *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List the subjects", Args: cobra.NoArgs, Example: "  cairn schema list"}
	deleted := c.Flags().Bool("deleted", false, "also list soft-deleted subjects")
	c.RunE = func(c *cobra.Command, _ []string) error {
		registry, err := call[api.SchemaRegistry](c, http.MethodGet, fmt.Sprintf("/schemas?deleted=%t", *deleted), nil)
		if err != nil {
			return err
		}
		out := cli.NewPrinter(c)
		var rows [][]any
		for _, s := range registry.Subjects {
			if err := cli.PrintJSON(out, s); err != nil {
				return err
			}
			rows = append(rows, []any{s.Name, s.Type, versionText(s.LatestVersion, s.Deleted), s.LatestID, s.Compatibility})
		}
		if out.JSON {
			return nil
		}
		return out.Table([]string{"SUBJECT", "TYPE", "VERSION", "ID", "COMPATIBILITY"}, rows)
	}
	return c
}

func versionText(version int32, deleted bool) string {
	if deleted {
		return fmt.Sprintf("%d (deleted)", version)
	}
	return fmt.Sprint(version)
}

func describeCommand() *cobra.Command {
	return &cobra.Command{
		Use: "describe [SUBJECT]", Short: "Show a subject's settings and versions, or the registry's settings", Args: cobra.MaximumNArgs(1),
		Example: "  cairn schema describe sensors-value",
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return describeRegistry(c)
			}
			subject, err := call[api.SchemaSubject](c, http.MethodGet, subjectPath(args[0]), nil)
			if err != nil {
				return err
			}
			out := cli.NewPrinter(c)
			if out.JSON {
				return out.Object(subject)
			}
			out.Line(settingsText(subject.Compatibility, subject.Mode))
			var rows [][]any
			for _, v := range subject.Versions {
				rows = append(rows, []any{versionText(v.Version, v.Deleted), v.ID, v.Type})
			}
			return out.Table([]string{"VERSION", "ID", "TYPE"}, rows)
		},
	}
}

func describeRegistry(c *cobra.Command) error {
	registry, err := call[api.SchemaRegistry](c, http.MethodGet, "/schemas", nil)
	if err != nil {
		return err
	}
	out := cli.NewPrinter(c)
	out.Line(cli.Count(len(registry.Subjects), "subject") + ". " + settingsText(registry.Compatibility, registry.Mode))
	if registry.Mirror != "" {
		out.Line("The registry is a read-only mirror, which connector " + registry.Mirror + " copies.")
	} else if !registry.Enabled {
		out.Line("This node cannot change schemas, because it runs without --schema-registry-listen.")
	}
	return cli.PrintJSON(out, registry)
}

func settingsText(compatibility, mode string) string {
	return fmt.Sprintf("Compatibility is %s, and the mode is %s.", compatibility, mode)
}

func getCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "get [SUBJECT]", Short: "Print a schema", Args: cobra.MaximumNArgs(1),
		Example: "  cairn schema get sensors-value --version 1\n  cairn schema get --id 7",
	}
	version := c.Flags().String("version", "latest", "version of the subject")
	id := c.Flags().String("id", "", "ID or GUID of the schema, instead of a subject")
	c.RunE = func(c *cobra.Command, args []string) error {
		var path string
		switch number, err := strconv.ParseInt(*id, 10, 32); {
		case len(args) == 1 && *id == "":
			path = versionPath(args[0], *version)
		case len(args) == 1 || *id == "" || c.Flags().Changed("version"):
			return cli.Usage("specify either a subject with its --version, or --id")
		case err == nil:
			path = schemaPath(schemafmt.Ref{ID: int32(number)})
		default:
			path = schemaPath(schemafmt.Ref{GUID: *id})
		}
		schema, err := call[api.Schema](c, http.MethodGet, path, nil)
		if err != nil {
			return err
		}
		out := cli.NewPrinter(c)
		if out.JSON {
			return out.Object(schema)
		}
		_, err = fmt.Fprintf(out.W, "%s\n", out.Payload([]byte(strings.TrimSuffix(schema.Schema, "\n"))))
		return err
	}
	return c
}

func alterCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "alter [SUBJECT]", Short: "Change the compatibility or the mode of a subject, or of the registry", Args: cobra.MaximumNArgs(1),
		Example: "  cairn schema alter sensors-value --compatibility full\n  cairn schema alter --mode readonly",
	}
	compatibility := c.Flags().String("compatibility", "", "none, backward, forward or full, the last three optionally with _transitive; or default")
	mode := c.Flags().String("mode", "", "readwrite, readonly, readonly_override, import or default")
	force := c.Flags().Bool("force", false, "allow --mode import even if schemas exist")
	c.RunE = func(c *cobra.Command, args []string) error {
		if *compatibility+*mode == "" {
			return cli.Usage("specify --compatibility, --mode or both")
		}
		path := "/schemas"
		if len(args) == 1 {
			path = subjectPath(args[0])
		}
		now, err := call[api.SchemaSettings](c, http.MethodPatch, path, api.SchemaSettings{Compatibility: constant(*compatibility), Mode: constant(*mode), Force: *force})
		if err != nil {
			return err
		}
		return cli.NewPrinter(c).Result(settingsText(now.Compatibility, now.Mode), map[string]any{"compatibility": now.Compatibility, "mode": now.Mode})
	}
	return c
}

// constant returns the API's spelling of a flag's value.
func constant(value string) string { return strings.ToUpper(strings.ReplaceAll(value, "-", "_")) }

func deleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "delete SUBJECT", Short: "Delete a subject or one version", Args: cobra.ExactArgs(1),
		Long: "Delete a subject or one version. By default this is a soft deletion, after which the schema\n" +
			"still decodes its records. Only a soft-deleted schema can be deleted with --permanent.",
		Example: "  cairn schema delete sensors-value --version 2",
	}
	version := c.Flags().String("version", "", "delete only this version: a number, or latest")
	permanent := c.Flags().Bool("permanent", false, "delete permanently; records with that schema may become unreadable")
	c.RunE = func(c *cobra.Command, args []string) error {
		path := subjectPath(args[0])
		if c.Flags().Changed("version") {
			path = versionPath(args[0], *version)
		}
		deleted, err := call[api.DeletedSchemas](c, http.MethodDelete, fmt.Sprintf("%s?permanent=%t", path, *permanent), nil)
		if err != nil {
			return err
		}
		how := "Soft-deleted"
		if *permanent {
			how = "Permanently deleted"
		}
		cli.Changed(c, "%s %s of subject %s", how, cli.Count(len(deleted.Versions), "version"), args[0])
		return cli.PrintJSON(cli.NewPrinter(c), deleted)
	}
	return c
}
