//go:build fleet

package fleet

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cairn/engine/api"
	"cairn/test/harness"
)

// owner is a centre together with the directory of `cairn fleet init`.
type owner struct {
	*centre
	dir   string
	links map[string]string // each site's settings
}

func newOwner(c *centre) *owner {
	o := &owner{c, filepath.Join(c.t.TempDir(), "fleet"), map[string]string{}}
	c.CLI("fleet", "init", "--dir", o.dir)
	c.addFlags = append(c.addFlags, "--dir", o.dir)
	return o
}

// site starts a site that reports every two seconds.
func (o *owner) site(name string, cfg harness.Config) *harness.Cluster {
	o.t.Helper()
	cfg.Name, o.links[name] = name, o.add(name, "--config=interval=2s")
	site := startSite(o.t, cfg, o.links[name])
	o.await(name, "ok", "order_serial")
	return site
}

func (o *owner) setting(site, key string) string {
	var link api.FleetLinkSettings
	harness.Must(o.t, json.Unmarshal([]byte(o.links[site]), &link))
	return link.Settings[key]
}

// start runs a fleet command in the background. wait returns its output and its error.
func (o *owner) start(args ...string) (wait func() (string, error), kill func()) {
	ctx, cancel := context.WithTimeout(o.t.Context(), 3*harness.Timeout)
	cmd := o.Command(ctx, harness.Binary(o.t), slices.Concat([]string{"fleet"}, args, []string{"--dir", o.dir}, o.flags)...)
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	harness.Must(o.t, cmd.Start())
	wait = func() (string, error) {
		defer cancel()
		err := cmd.Wait()
		o.t.Logf("fleet %s: %v\n%s", args[0], err, &out)
		return out.String(), err
	}
	return wait, func() { cancel(); wait() }
}

// order runs a fleet command that must succeed.
func (o *owner) order(args ...string) string {
	o.t.Helper()
	wait, _ := o.start(args...)
	out, err := wait()
	harness.Must(o.t, err)
	return out
}

// fails runs a fleet command that must fail with the texts.
func (o *owner) fails(args []string, texts ...string) {
	o.t.Helper()
	wait, _ := o.start(args...)
	out, err := wait()
	harness.Must(o.t, harness.Expect(err != nil, "the command has succeeded"), contains(out, texts...))
}

// push returns the arguments that push a text with short waits.
func (o *owner) push(text string, more ...string) []string {
	return append([]string{"push", harness.File(o.t, "site.toml", text), "--trial", "3s", "--soak", "1s"}, more...)
}

func (o *owner) report(site string) *api.FleetReport {
	var s api.FleetSite
	out, _ := o.run("fleet", "status", site, "--json")
	harness.Must(o.t, json.Unmarshal([]byte(out), &s))
	return s.Report
}

// awaitOrder waits until a site reports an order that has a text, such as "3 apply kept".
func (o *owner) awaitOrder(site, text string) {
	o.t.Helper()
	harness.Eventually(o.t, site+" reports "+text, func() error { return contains(o.orders(site), text) })
}

func (o *owner) orders(site string) (all string) {
	for _, order := range o.report(site).Orders {
		all += fmt.Sprintf("%d %s %s: %s\n", order.Serial, order.Kind, order.State, order.Cause)
	}
	return all
}

// sent returns the serial of the last order for a site.
func (o *owner) sent(site string) int {
	var s struct{ Serial int }
	harness.Must(o.t, json.Unmarshal([]byte(readFile(o.t, filepath.Join(o.dir, site+".json"))), &s))
	return s.Serial
}

func readFile(t *testing.T, name string) string {
	text, err := os.ReadFile(name)
	harness.Must(t, err)
	return string(text)
}

func lacks(out string, texts ...string) error {
	for _, text := range texts {
		if i := strings.Index(out, text); i >= 0 {
			return fmt.Errorf("%q is in …%.400s", text, out[max(i-200, 0):])
		}
	}
	return nil
}

// uplinkTo is a site file whose last table is an uplink.
func uplinkTo(cloud *harness.Cluster) string {
	return fmt.Sprintf("[topic.sales]\npartitions = 1\n[connector.cloud]\ntype = 'uplink'\nsite = '${site}'\ntopics = 'sales'\nbootstrap.servers = %q\n", cloud.Nodes[0].Kafka)
}
