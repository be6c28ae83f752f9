package schema

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/format/schemafmt"
	"cairn/platform/plaintext"
)

func createCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "create SUBJECT FILE", Short: "Register a schema as the next version of a subject", Args: cobra.ExactArgs(2), SuggestFor: []string{"register"},
		Long: "Register the schema in FILE, or on standard input for -. If the subject already has that schema, nothing changes.",
		Example: "  cairn schema create sensors-value reading.avsc\n" +
			"  cairn schema create orders-value order.proto --reference money.proto=money:1",
	}
	f := addFileFlags(c)
	c.Flags().Int32Var(&f.ID, "id", 0, "ID to give the schema; requires the import mode")
	c.Flags().Int32Var(&f.Version, "version", 0, "version to give the schema; requires the import mode")
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := f.read(c, args[1]); err != nil {
			return err
		}
		s, err := call[api.Schema](c, http.MethodPost, subjectPath(args[0])+"/versions", f.NewSchema)
		if err != nil {
			return err
		}
		return cli.NewPrinter(c).Result(fmt.Sprintf("The schema is version %d of subject %s, with ID %d.", s.Version, args[0], s.ID),
			map[string]any{"subject": args[0], "version": s.Version, "id": s.ID, "guid": s.GUID})
	}
	return c
}

func checkCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "check SUBJECT FILE", Short: "Check whether a subject would accept a schema", Args: cobra.ExactArgs(2),
		Long: "Check a schema without registering it. The exit code is 1 if it is incompatible.", Example: "  cairn schema check sensors-value reading.avsc",
	}
	f := addFileFlags(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := f.read(c, args[1]); err != nil {
			return err
		}
		check, err := call[api.SchemaCheck](c, http.MethodPost, subjectPath(args[0])+"/check", f.NewSchema)
		if err != nil {
			return err
		}
		out := cli.NewPrinter(c)
		if check.Compatible {
			out.Line("The schema is compatible.")
		}
		for _, reason := range check.Reasons {
			out.Line(cli.OneLine(reason))
		}
		if err := cli.PrintJSON(out, check); err != nil || check.Compatible {
			return err
		}
		return fmt.Errorf("the schema is incompatible with subject %s", args[0])
	}
	return c
}

// file is a schema file, and the flags that describe it.
type file struct {
	api.NewSchema
	references []string
}

func addFileFlags(c *cobra.Command) *file {
	f := &file{}
	c.Flags().StringVar(&f.Type, "type", "", "avro, protobuf or json (default: detected from the file)")
	c.Flags().StringArrayVar(&f.references, "reference", nil, "a schema that this one uses, as NAME=SUBJECT or NAME=SUBJECT:VERSION; can be repeated")
	c.Flags().BoolVar(&f.Normalize, "normalize", false, "use the schema's normal form")
	return f
}

func (f *file) read(c *cobra.Command, name string) error {
	for _, text := range f.references {
		reference, err := parseReference(text)
		if err != nil {
			return err
		}
		f.References = append(f.References, reference)
	}
	data, err := cli.ReadInput(c, name, schemafmt.TextBytesMax)
	if err != nil {
		return err
	}
	if len(data) > schemafmt.TextBytesMax {
		return fmt.Errorf("%s is larger than %s, the limit for a schema", name, cli.Mebibytes(schemafmt.TextBytesMax))
	}
	if data, err = plaintext.Text(data); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	f.Schema = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(data))
	if f.Type = constant(f.Type); f.Type == "" {
		f.Type = string(detectFormat(name, f.Schema))
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(f.Schema), new(json.RawMessage))); ok {
		switch line := 1 + strings.Count(f.Schema[:max(syntax.Offset-1, 0)], "\n"); schemafmt.Format(f.Type) {
		case "":
			return fmt.Errorf("%s has no Protobuf message, and is not valid JSON: line %d: %w", name, line, syntax)
		case schemafmt.Avro, schemafmt.JSON:
			return fmt.Errorf("%s is not valid JSON: line %d: %w", name, line, syntax)
		}
	}
	if f.Type == "" {
		return cli.Usage("cannot tell the format of %s: use --type avro, protobuf or json", name)
	}
	return nil
}

func parseReference(text string) (api.SchemaReference, error) {
	name, subject, _ := strings.Cut(text, "=")
	reference := api.SchemaReference{Name: name, Subject: subject, Version: -1}
	if i := strings.LastIndexByte(subject, ':'); i >= 0 {
		if version, err := strconv.ParseInt(subject[i+1:], 10, 32); err == nil {
			reference.Subject, reference.Version = subject[:i], int32(version)
		}
	}
	if name == "" || reference.Subject == "" {
		return reference, cli.Usage("--reference %q, want NAME=SUBJECT or NAME=SUBJECT:VERSION", text)
	}
	return reference, nil
}

// detectFormat returns "" if the format is ambiguous. Avro schemas are also saved as .json, and
// {"type":"string"} is valid in both languages.
func detectFormat(name, text string) schemafmt.Format {
	var object map[string]any
	isJSON := json.Unmarshal([]byte(text), &object) == nil
	switch extension := strings.ToLower(filepath.Ext(name)); {
	case extension == ".avsc", object["type"] == "record", object["type"] == "enum", object["type"] == "fixed":
		return schemafmt.Avro
	case extension == ".proto", !isJSON && strings.Contains(text, "message "):
		return schemafmt.Protobuf
	case object["$schema"] != nil, object["properties"] != nil, object["type"] == "object":
		return schemafmt.JSON
	}
	return ""
}
