// Package site has the commands for the site file: export, diff and apply.
package site

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/format/sitefile"
	"cairn/platform/vfs"
)

var area = cli.APIArea{Feature: "site files", Timeout: 31 * time.Minute, ResponseBytesMax: 64 << 20}

func connect(c *cobra.Command) (sitefile.Call, error) {
	at, err := cli.HTTPClientOf(c)
	return func(ctx context.Context, method, path string, body, result any) error {
		return area.Call(ctx, at, method, path, body, result)
	}, err
}

// ExportCommand returns `cairn export`.
func ExportCommand() *cobra.Command {
	var to string
	c := &cobra.Command{
		Use:   "export",
		Short: "Describe the cluster's setup as a site file",
		Long: "Print the topics, users, ACLs, quotas, connectors and other resources as a site file for `cairn\n" +
			"apply`. Secrets become references to files. To export records, use `cairn consume` or `cairn\n" +
			"backup`.",
		Example: "  cairn export\n  cairn export --to site.toml",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return export(c, to) },
	}
	c.Flags().StringVar(&to, "to", "", "file to write, or - for standard output; models go into the folder models beside a file")
	cli.AddHTTP(c)
	return c
}

func export(c *cobra.Command, to string) error {
	var site api.SiteExport
	call, err := connect(c)
	if err == nil {
		err = call(c.Context(), http.MethodGet, sitefile.Route, nil, &site)
	}
	if err != nil {
		return err
	}
	out, toFile := cli.NewPrinter(c), to != "" && !cli.IsStdout(to)
	for _, t := range site.Tables {
		if t.Kind != sitefile.ModelKind {
			continue
		}
		if !toFile {
			cli.Note(c, "The models' files are not included; --to saves them too.")
			break
		}
		if err := saveModel(c.Context(), call, t, filepath.Dir(to)); err != nil {
			return fmt.Errorf("save model %s: %w", t.Name, err)
		}
	}
	for _, note := range site.Omitted {
		cli.Note(c, "Not included: %s.", note)
	}
	if !toFile && out.JSON {
		return out.Object(site)
	}
	text := sitefile.Format(site.Tables, site.Omitted...)
	if !toFile {
		_, err = io.WriteString(out.W, text)
		return err
	}
	if info, err := os.Lstat(to); err == nil && !info.Mode().IsRegular() {
		return cli.Usage("--to would replace %s, which is not a regular file", to)
	}
	if err := vfs.WriteFile(vfs.OS(), to, []byte(text)); err != nil {
		return err
	}
	return out.Result(fmt.Sprintf("Wrote %s: %s.", to, cli.Count(len(site.Tables), "resource")), map[string]any{"file": to, "resources": len(site.Tables)})
}

func saveModel(ctx context.Context, call sitefile.Call, t api.SiteTable, dir string) error {
	name := filepath.Join(dir, sitefile.ModelFile(t.Name))
	if old, err := os.ReadFile(name); err == nil && sitefile.Sum(old) == t.Values[sitefile.SumKey] {
		return nil
	}
	var content bytes.Buffer
	if err := call(ctx, http.MethodGet, sitefile.Route+"/"+t.Kind+"/"+url.PathEscape(t.Name), nil, &content); err != nil {
		return err
	}
	if sum := sitefile.Sum(content.Bytes()); sum != t.Values[sitefile.SumKey] {
		return fmt.Errorf("its SHA-256 has changed to %s: export again", sum)
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return vfs.WriteFile(vfs.OS(), name, content.Bytes())
}
