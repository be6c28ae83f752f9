package transform

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/base/limits"
)

// ModelCommand returns `cairn model`.
func ModelCommand() *cobra.Command {
	c := &cobra.Command{Use: "model", Aliases: []string{"models"}, Short: "Manage the ONNX models with which transforms score records"}
	cli.AddHTTP(c)
	cli.Group(c)
	c.AddCommand(modelUpload(), modelList(), models.Action("delete", "deleted", "Delete models that no transform uses"))
	return c
}

func modelUpload() *cobra.Command {
	return &cobra.Command{
		Use: "upload NAME FILE", Short: "Store an ONNX file as a model, or replace the model", Args: cobra.ExactArgs(2),
		Long: fmt.Sprintf("Check an ONNX file of at most %d MiB, and store it in the cluster. FILE may be - for standard input.\n", limits.ModelBytesMax>>20) +
			"Running transforms use a replaced model for every record that is produced afterwards.",
		Example: "  cairn model upload faults faults.onnx",
		RunE: func(c *cobra.Command, args []string) error {
			return models.Each("upload", args[:1], func(name, path string) error {
				var m api.Model
				file, err := readModel(c, args[1])
				if err == nil {
					err = transformArea.Send(c, http.MethodPut, path, file, &m)
				}
				if err != nil {
					return err
				}
				p := cli.NewPrinter(c)
				if p.JSON {
					return p.Response(m)
				}
				p.Line(cli.OneLine(fmt.Sprintf("Stored version %d of model %s. It takes %s and gives %s.", m.Version, name, cli.Count(m.Features, "feature"), strings.Join(m.Outputs, ", "))))
				return nil
			})
		},
	}
}

func readModel(c *cobra.Command, name string) ([]byte, error) {
	file, err := cli.ReadInput(c, name, limits.ModelBytesMax)
	if len(file) > limits.ModelBytesMax {
		return nil, fmt.Errorf("%s has more than %d MiB; serve a larger model from an inference server", name, limits.ModelBytesMax>>20)
	}
	return file, err
}

func modelList() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the models", Args: cobra.NoArgs,
		Example: "  cairn model list",
		RunE: func(c *cobra.Command, _ []string) error {
			all, err := models.All(c)
			if err != nil {
				return err
			}
			p := cli.NewPrinter(c)
			var rows [][]any
			for _, m := range all {
				if p.JSON {
					if err := p.Response(m); err != nil {
						return err
					}
					continue
				}
				rows = append(rows, []any{m.Name, m.Version, m.Bytes, m.Features, m.Owner, time.UnixMilli(int64(m.UploadedMs)).Format(time.DateTime), strings.Join(m.UsedBy, ",")})
			}
			return p.Table([]string{"NAME", "VERSION", "BYTES", "FEATURES", "OWNER", "UPLOADED", "USED BY"}, rows)
		},
	}
}
