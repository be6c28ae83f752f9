package fleet

import (
	"context"
	"crypto/rand"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/fleet/fleetdir"
	"cairn/engine/api/fleet/order"
)

// revivedUserAdvice is for a rotation that fails because both of a site's users exist.
const revivedUserAdvice = "If you have restored the centre, delete the user that the site does not use with `cairn user delete`, " +
	"and repeat the rotation; `cairn fleet diff` with a file that sets only sasl.username in [fleet] shows which one it uses"

func initCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "init", Short: "Create the keys that sign orders", Args: cobra.NoArgs,
		Long: "Create the key that signs orders, and a spare key. Sites that you then add with `cairn fleet\n" +
			"add` accept orders from both keys.\n\n" +
			"Do not keep the directory on the centre's machines, and keep spare.key on another medium. If you\n" +
			"lose the directory, put spare.key into an empty directory, and run this command with --renew.",
		Example: "  cairn fleet init\n  cairn fleet init --renew",
	}
	dir := addDir(c)
	renew := c.Flags().Bool("renew", false, "replace the order key with the spare key, and create a new spare key")
	force := c.Flags().Bool("force", false, "with --renew: proceed even if a site may not trust the spare key")
	c.RunE = func(c *cobra.Command, _ []string) error {
		cli.CreatePrivately()
		create, text := dir.Init, "Created the order keys."
		if *renew {
			create, text = func() error { return dir.Renew(*force) }, "Replaced the order key. Sites trust the old one, and not the new spare, until you run `cairn fleet rotate --all`. Keep your copy of the old spare until then."
		}
		if err := create(); err != nil {
			return err
		}
		return cli.NewPrinter(c).Result(text+" Move "+filepath.Join(string(*dir), "spare.key")+" to a safe place.", map[string]any{"dir": *dir})
	}
	return c
}

func rotateCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "rotate [SITE...]", Short: "Give sites the current order keys, and optionally new passwords",
		Long: "Make each site trust exactly the order keys in DIR/keys.pub. With --login, the site also gets a\n" +
			"new user at the centre, and its old user is deleted once the site uses the new one.\n\n" + rolloutHelp,
		Example: "  cairn fleet rotate --all\n  cairn fleet rotate shop7 --login",
	}
	r := &rollout{kind: order.Rotate}
	r.addFlags(c)
	login := c.Flags().Bool("login", false, "also replace the site's user and password at the centre")
	return asOwner(c, func(ctx context.Context, o *owner, args []string) error {
		keys, err := o.dir.Keys()
		if err == nil {
			err = r.start(ctx, o, args)
		}
		if err != nil {
			return err
		}
		settled := func(t *target) bool { return t.NewUser == "" }
		unsettled := slices.IndexFunc(r.targets, func(t *target) bool { return !settled(t) })
		if *login && unsettled >= 0 {
			cli.Note(c, "continuing the last rotation, so sites that have finished it keep their passwords; to begin another, add --except %s", r.targets[unsettled].Name)
			r.targets = slices.DeleteFunc(r.targets, func(t *target) bool { return settled(t) && slices.Equal(t.Keys, keys) })
		}
		r.body = func(t *target) (_ *order.Body, err error) {
			link := map[string]string{order.KeysSetting: strings.Join(keys, ",")}
			if *login && unsettled < 0 {
				err = o.chooseLogin(ctx, t)
			} else if !settled(t) {
				err = o.checkLogin(ctx, t)
			}
			if !settled(t) { // also without --login, because this order replaces the last
				link["sasl.username"], link[passwordSetting] = t.NewUser, t.NewPassword
			}
			return &order.Body{Link: link}, err
		}
		r.beforeSend = func(t *target) error {
			if settled(t) {
				return nil
			}
			return o.createLogin(ctx, t)
		}
		r.adviseRefused = func(t *target) string {
			if settled(t) {
				return ""
			}
			return ". " + revivedUserAdvice
		}
		r.afterKept = func(t *target) error { return o.finishRotation(ctx, t, keys) }
		return r.run(ctx)
	})
}

// chooseLogin picks the one of a site's two users that does not exist. Changing the password of the
// other would lock the site out before it had read the order.
func (o *owner) chooseLogin(ctx context.Context, t *target) error {
	unused, err := o.at.unusedUsers(ctx, t.Name)
	if err != nil {
		return err
	}
	switch both := accountsOf(t.Name); len(unused) {
	case 0:
		return fmt.Errorf("both %s and %s exist: finish the rotation with the directory that has begun it. %s",
			both[0].user, both[1].user, revivedUserAdvice)
	case 2:
		return fmt.Errorf("the centre has no user %s: create a new login there, and push it in the table [fleet]", both[0].user)
	}
	t.NewUser, t.NewPassword = unused[0], rand.Text()
	return o.change(ctx, t.Name, func(s *fleetdir.Site) { s.NewUser, s.NewPassword = t.NewUser, t.NewPassword })
}

// createLogin never changes a user that exists, because a restore of the centre may have brought back
// the one that the site uses. If its password is not the order's, the site refuses the order.
func (o *owner) createLogin(ctx context.Context, t *target) error {
	a := account{t.Name, t.NewUser}
	exists, err := o.at.hasUser(ctx, a)
	switch sent := t.Sent[order.Rotate]; {
	case err != nil:
		return err
	case !exists:
		return o.grant(ctx, a, t.NewPassword, rights{orders: true})
	case sent != nil && t.orders().Lost(order.Rotate, sent):
		cli.Note(o.c, "user %[1]s keeps the password of the centre's backup; if site %[2]s is running but cannot log in, "+
			"run `cairn user delete %[1]s` and repeat this command", a.user, t.Name)
	}
	return nil
}

// checkLogin chooses an unfinished rotation's login again if that is the site's only user, as it can be
// after a restore of the centre.
func (o *owner) checkLogin(ctx context.Context, t *target) error {
	unused, err := o.at.unusedUsers(ctx, t.Name)
	if err != nil || len(unused) != 1 || unused[0] == t.NewUser {
		return err
	}
	return o.chooseLogin(ctx, t)
}

func (o *owner) finishRotation(ctx context.Context, t *target, keys []string) error {
	for _, a := range accountsOf(t.Name) {
		if t.NewUser == "" || a.user == t.NewUser {
			continue
		}
		if err := o.at.revoke(ctx, a); err != nil {
			return err
		}
	}
	t.NewUser = ""
	return o.change(ctx, t.Name, func(s *fleetdir.Site) { s.Keys, s.NewUser, s.NewPassword = keys, "", "" })
}
