package fleet

import (
	"bytes"
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/siteops"
	"cairn/engine/api"
	"cairn/engine/api/fleet/order"
	"cairn/engine/format/sitefile"
	"cairn/platform/lazy"
)

func pushCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "push FILE [SITE...]", Short: "Apply a site file at sites, with a trial and in stages", Args: cobra.MinimumNArgs(1),
		Long: "Apply a site file at remote sites. Each site tests the connections that the file changes, and\n" +
			"applies the file on trial. If something that worked before then fails, the site reverts its\n" +
			"settings. It makes irreversible changes last. In the file, ${site} is the site's name, and the\n" +
			"other variables come from DIR/SITE.toml.\n\n" + rolloutHelp,
		Example: "  cairn fleet push site.toml shop7\n  cairn fleet push site.toml --all --stages 1,10%,100% --soak 30m",
	}
	r, source := &rollout{kind: order.Apply}, &siteSource{}
	r.addFlags(c)
	source.addFlags(c)
	losses := c.Flags().StringArray("allow-loss", nil, "allow irreversible changes of a resource, such as topic/orders, or the lockout of user/NAME (repeatable)")
	restore := c.Flags().Bool("restore-access", false, "if the file locks a user out, restore that user's old password and rights; do not use this if the password has leaked")
	trial := c.Flags().Duration("trial", 5*time.Minute, "how long a site must be healthy before it keeps the file; if it has not achieved that within three times this period, it reverts")
	return asOwner(c, func(ctx context.Context, o *owner, args []string) error {
		if *trial < time.Second || *trial > 24*time.Hour {
			return cli.Usage("--trial is %v, and must be between 1s and 24h", *trial)
		}
		if err := r.start(ctx, o, args[1:]); err != nil {
			return err
		}
		source.again, r.file = r.again, filepath.Base(args[0])
		r.body = func(t *target) (*order.Body, error) {
			if *restore && !t.knowsAllOrders() {
				return nil, failed("--restore-access", errOlderSite)
			}
			_, body, err := source.bodyFor(ctx, o, args[0], t.Name)
			if err == nil {
				err = t.checkModels(body)
			}
			if err == nil {
				body.Site.AllowLoss, body.TrialSeconds = slices.Sorted(slices.Values(*losses)), int32(*trial/time.Second)
				body.RestoreAccess = *restore
			}
			return body, err
		}
		return r.run(ctx)
	})
}

// siteSource resolves one site file for each site.
type siteSource struct {
	siteops.Loader
	again   bool                  // upload even the models that the centre has
	plain   bool                  // do not encrypt the models
	models  map[string]order.Blob // by SHA-256
	secrets map[string][]string   // the sites that have each value
}

func (s *siteSource) addFlags(c *cobra.Command) {
	s.AddVariables(c)
	c.Flags().BoolVar(&s.plain, "unencrypted-models", false, "upload the models unencrypted, for sites of release 6; the centre and all sites can then read them")
}

func (s *siteSource) bodyFor(ctx context.Context, o *owner, file, site string) (*sitefile.File, *order.Body, error) {
	s.Site, s.VariableFile = site, o.dir.Variables(site)
	f, err := s.Load(o.c, file)
	if err != nil {
		return nil, nil, err
	}
	if s.models == nil {
		s.models, s.secrets = map[string]order.Blob{}, map[string][]string{}
	}
	s.warnOfSharedSecrets(o.c, f.Tables, site)
	enrolment, _ := o.dir.Site(site) // an unknown site gets no order
	for _, t := range f.Tables {     // the table of a later `cairn fleet add` leaves the site its identity
		if t.Kind == "fleet" && len(enrolment.Earlier) > 0 && slices.Contains(enrolment.Recipients(), order.RecipientOf(t.Values[order.IdentitySetting])) {
			delete(t.Values, order.IdentitySetting)
		}
	}
	body, models := &order.Body{Site: &api.SiteRequest{Tables: f.Tables}}, f.Models()
	for _, sum := range slices.Sorted(maps.Keys(models)) {
		if _, uploaded := s.models[sum]; !uploaded {
			b := order.Blob{SHA256: sum, Bytes: int64(len(models[sum]))}
			if !s.plain {
				b.Key = o.signer.BlobKey(sum)
			}
			if err := o.upload(ctx, &b, bytes.NewReader(models[sum]), s.again); err != nil {
				return nil, nil, err
			}
			s.models[sum] = b
		}
		body.Blobs = append(body.Blobs, s.models[sum])
	}
	return f, body, nil
}

// secretKey matches the usual names of secrets. Only a node knows them all.
var secretKey = lazy.Regexp(`(password|secret|token|access\.key|signing\.key|keystore\.key)$`)

func (s *siteSource) warnOfSharedSecrets(c *cobra.Command, tables []api.SiteTable, site string) {
	for _, t := range tables {
		for _, key := range slices.Sorted(maps.Keys(t.Values)) {
			value := t.Values[key]
			if value == "" || value == api.HiddenSecret || !secretKey().MatchString(key) || slices.Contains(s.secrets[value], site) {
				continue
			}
			s.secrets[value] = append(s.secrets[value], site)
			if len(s.secrets[value]) == 2 {
				cli.Note(c, "several sites get the same %s in [%s], so one stolen machine reveals it for all", key, strings.TrimSuffix(t.Kind+"."+t.Name, "."))
			}
		}
	}
}
