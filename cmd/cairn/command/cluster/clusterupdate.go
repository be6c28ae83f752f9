package cluster

import (
	"context"
	"errors"
	"net/http"
	"os"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/siteops"
	"cairn/engine/api"
	"cairn/engine/base/backoff"
	"cairn/engine/control/rollout"
)

const updatePath = "/cluster/update"

// updatePause is the interval at which the cluster is polled during an update.
var updatePause = 3 * time.Second // tests shorten it

// errNoDriver means that the command must drive the update itself (directupdate.go).
var errNoDriver = errors.New("the cluster cannot drive an update itself")

func updateArea(timeout time.Duration) cli.APIArea {
	return cli.APIArea{Feature: "rolling upgrades", Timeout: timeout, ResponseBytesMax: cli.ResponseBytesMax, Explain: func(code, _ string) error {
		if code == "" || code == "unknown_route" || code == "no_space" {
			return errNoDriver
		}
		return nil
	}}
}

func clusterUpdate() *cobra.Command {
	c := &cobra.Command{
		Use: "update UPDATE…", Short: "Perform a rolling upgrade of machines that boot from the cairn OS image",
		Long: "Perform a rolling upgrade of a cluster whose machines run the cairn image. Specify one update\n" +
			"file for each board type in the cluster.\n\n" +
			"Each machine is updated when the cluster can keep working without it, and must then stay healthy\n" +
			"for two minutes. The upgrade stops if a machine rolls back to its previous version. The cluster\n" +
			"continues it if this command ends. It is safe to run the command again at any time.",
		Example: "  cairn cluster update cairn-amd64.update cairn-pi.update --address press-3.lan --user anna --ca ca.pem",
	}
	cancel := c.Flags().Bool("cancel", false, "stop the upgrade before the next machine, or clear a failed upgrade")
	c.Args = func(c *cobra.Command, args []string) error {
		if *cancel {
			return cobra.NoArgs(c, args)
		}
		return cobra.MinimumNArgs(1)(c, args)
	}
	update := siteops.GuardReboot(c, runUpdate)
	c.RunE = func(c *cobra.Command, args []string) error {
		if !*cancel {
			return update(c, args)
		}
		if err := updateArea(time.Minute).Send(c, http.MethodDelete, updatePath, nil, nil); err != nil {
			return err
		}
		return cli.NewPrinter(c).Result("No further machine will be updated.", map[string]any{"cancelled": true})
	}
	return c
}

func runUpdate(c *cobra.Command, names []string) error {
	at, err := cli.HTTPClientOf(c)
	if err != nil {
		return err
	}
	files, err := siteops.UpdateFiles(names)
	if err != nil {
		return err
	}
	u := updater{out: cli.NewPrinter(c), version: files[0].Version, files: map[string]string{}, contact: at, consoles: map[int32]*cli.HTTPClient{}, given: map[int32]bool{}}
	for i, f := range files {
		u.files[f.Board] = names[i]
	}
	if err = u.handOver(c.Context(), files); err == nil {
		err = u.follow(c.Context())
	}
	if errors.Is(err, errNoDriver) {
		return u.run(c.Context())
	}
	return err
}

func (u *updater) state(ctx context.Context) (s api.ClusterUpdate, _ error) {
	err := updateArea(time.Minute).Call(ctx, u.contact, http.MethodGet, updatePath, nil, &s)
	return s, err
}

// handOver uploads the files, and has the cluster start the upgrade.
func (u *updater) handOver(ctx context.Context, files []api.UpdateFile) error {
	if s, err := u.state(ctx); err != nil || s.Unavailable != "" { // the other way reports a failed login too
		return errNoDriver
	}
	for _, f := range files {
		content, err := os.Open(u.files[f.Board])
		if err != nil {
			return err
		}
		err = updateArea(0).Call(ctx, u.contact, http.MethodPost, updatePath+"/files", content, nil)
		_ = content.Close() // read-only
		if err != nil {
			return err
		}
	}
	return updateArea(time.Minute).Call(ctx, u.contact, http.MethodPut, updatePath, api.ClusterUpdateRequest{Files: files}, nil)
}

// follow prints the progress. It takes over if the update turns out to be a release without the driver.
func (u *updater) follow(ctx context.Context) error {
	for responded := time.Now(); backoff.Sleep(ctx, updatePause); {
		s, err := u.state(ctx)
		switch {
		case errors.Is(err, errNoDriver) && u.lacksDriver(ctx), s.Unavailable != "" && s.State != api.UpdateRolledBack:
			_ = updateArea(time.Minute).Call(ctx, u.contact, http.MethodDelete, updatePath, nil, nil) // the node may be too old
			return errNoDriver
		case err != nil && time.Since(responded) > rollout.BackMax:
			return err
		case err != nil, s.Version != u.version && time.Since(responded) < rollout.BackMax: // a starting node may not know the upgrade yet
			u.report("the node is not responding; it may be restarting")
			continue
		case s.State == api.UpdateDone && s.Version == u.version:
			u.report(s.Text)
			return nil
		case s.State != api.UpdateRunning:
			return errors.New(s.Text)
		}
		responded = time.Now()
		u.report(s.Text)
	}
	return context.Cause(ctx)
}

// lacksDriver tells an older release from a machine that serves only its rescue page so far.
func (u *updater) lacksDriver(ctx context.Context) bool {
	if _, _, err := u.cluster(ctx); err != nil {
		return false
	}
	_, err := u.state(ctx)
	return errors.Is(err, errNoDriver)
}

func (u *updater) report(text string) {
	if text != u.reported && text != "" {
		u.reported = text
		u.out.Line(text)
	}
}
