package site

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/siteops"
	"cairn/engine/api"
	"cairn/engine/format/sitefile"
)

// options are the flags that diff and apply share.
type options struct{ siteops.Loader }

func (o *options) add(c *cobra.Command) *cobra.Command {
	o.AddVariables(c)
	c.Flags().StringVar(&o.VariableFile, "var-file", "", "TOML file with variables; --var overrides them")
	cli.AddHTTP(c)
	return c
}

// DiffCommand returns `cairn diff`.
func DiffCommand() *cobra.Command {
	var o options
	return o.add(&cobra.Command{
		Use:   "diff FILE",
		Short: "Compare the cluster with a site file",
		Long: "Validate a site file, and show what `cairn apply` would change. The exit code is 0 without\n" +
			"differences, 1 with differences, 2 if the file or the request is refused, and 3 if the cluster\n" +
			"is unavailable.",
		Example: "  cairn diff site.toml --var site=shop7",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			plan, err := o.send(c, args[0], api.SiteRequest{DryRun: true})
			return siteops.DiffResult(len(plan.Changes), err)
		},
	})
}

// ApplyCommand returns `cairn apply`.
func ApplyCommand() *cobra.Command {
	var o options
	var q api.SiteRequest
	var initial bool
	c := &cobra.Command{
		Use:   "apply FILE",
		Short: "Make the cluster match a site file",
		Long: "Validate a site file, and then make the changes that `cairn diff` shows. If a change cannot be\n" +
			"undone, nothing is applied unless --allow-loss names its resource. After an interruption, run\n" +
			"the command again.",
		Example: "  cairn apply site.toml --var site=shop7\n  cairn apply site.toml --allow-loss topic/orders",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if initial {
				q.Initial = api.InitialIfUnused
			}
			plan, err := o.send(c, args[0], q)
			if err != nil {
				return err
			}
			return conclude(c, &plan)
		},
	}
	c.Flags().StringArrayVar(&q.AllowLoss, "allow-loss", nil, "allow irreversible changes of a resource, such as topic/orders (repeatable)")
	c.Flags().StringVar(&q.Version, "if-version", "", "apply only the changes that an earlier cairn diff --json has shown, identified by the version in its output")
	c.Flags().BoolVar(&q.Adopt, "adopt", false, "mark the file's resources as managed by it even if nothing needs to change, which is the default")
	c.Flags().BoolVar(&initial, "initial", false, "apply the file only once, to a new cluster, as a disk image does at its first boot")
	return o.add(c)
}

// send sends a file to the node, and prints the plan.
func (o *options) send(c *cobra.Command, name string, q api.SiteRequest) (plan api.SitePlan, _ error) {
	f, err := o.Load(c, name)
	if err != nil {
		return plan, err
	}
	call, err := connect(c)
	if err == nil && slices.ContainsFunc(f.Tables, func(t api.SiteTable) bool { return t.Kind == "user" }) {
		if q.DryRun {
			cli.WarnFirstUser(c, nil)
		} else {
			err = cli.ConfirmFirstUser(c)
		}
	}
	if err == nil {
		plan, err = f.Send(c.Context(), call, q)
	}
	if _, wrong := errors.AsType[sitefile.Error](err); wrong {
		return plan, cli.Usage("%w", err)
	} else if err != nil {
		return plan, err
	}
	return plan, siteops.PrintPlan(c, &plan, len(f.Kept))
}
