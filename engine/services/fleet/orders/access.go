package orders

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"cairn/engine/api"
	"cairn/engine/auth"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/resource"
	"cairn/engine/servicekit/service"
	"cairn/engine/services/fleet/trial"
)

// userKind is that of the tables [user.NAME].
const userKind = "user"

// revoked returns the users whose lockout the order names as intended.
func (s *site) revoked() (users []string) {
	for _, id := range s.body.Site.AllowLoss {
		if user, ok := strings.CutPrefix(id, userKind+"/"); ok {
			users = append(users, user)
		}
	}
	return users
}

func (s *site) lockouts() service.Lockouts { return offer.Find[service.Lockouts](s.env.Offers) }

func (s *site) lockedOut(ctx context.Context) (problems []resource.Problem) {
	texts := s.lockouts().Describe(ctx)
	for _, user := range slices.Sorted(maps.Keys(texts)) {
		if !slices.Contains(s.revoked(), user) {
			problems = append(problems, resource.Problem{Code: user, Past: true, Text: texts[user] + ", or name the revocation with --allow-loss user/" + user})
		}
	}
	return problems
}

// savedAccess returns trial.Baseline.Access.
func (s *site) savedAccess(changes []*resource.Change) map[string]trial.Access {
	all := map[string]trial.Access{}
	for _, c := range changes {
		switch {
		case !s.body.RestoreAccess || c.ComesLast():
		case c.Kind.Grantee != nil && (c.Want == nil || resource.DenyLoss(c.Want, nil) != ""):
			undo := api.SiteTable{Kind: c.Kind.Name, List: true, Values: c.Have}
			if c.Want != nil {
				undo.Values = maps.Clone(c.Want)
				undo.Values["absent"] = "true"
			}
			a := all[c.Kind.Grantee(undo.Values)]
			a.ACLs = append(a.ACLs, undo)
			all[c.Kind.Grantee(undo.Values)] = a
		case c.Kind.Name == userKind && c.Have != nil:
			a := all[c.Name]
			if user, _ := s.env.Accounts.Users.Find(c.Name); c.Changed("password") || c.Changed("zookeeper") {
				a.Hashes = user.PasswordHashes()
			}
			if c.Changed("role") {
				a.Role = c.Have["role"]
			}
			all[c.Name] = a
		}
	}
	for _, user := range s.revoked() {
		delete(all, user)
		delete(all, trial.Everyone)
	}
	return all
}

// RestoreAccess implements trial.Site.
func (s *site) RestoreAccess(ctx context.Context, user string, a trial.Access) error {
	if a.ACLs != nil {
		if _, err := accepted(s.applySite(ctx, service.SiteJob{SiteRequest: api.SiteRequest{Tables: a.ACLs}, Adjust: (*resource.Plan).Undo})); err != nil {
			return err
		}
	}
	if a.Hashes == nil && a.Role == "" {
		return nil
	}
	_, differences, err := s.submit(ctx, true, false)
	if err != nil {
		return err
	}
	return s.env.Accounts.Users.Alter(ctx, user, func(now auth.User) (auth.User, error) {
		old := now.WithRole(cmp.Or(auth.Role(a.Role), now.Role()))
		if a.Hashes != nil {
			old = old.WithPasswordHashes(a.Hashes)
		}
		done := old.PasswordID() == now.PasswordID() && old.Role() == now.Role()
		if !done && slices.ContainsFunc(differences, func(c *resource.Change) bool { return c.Resource == userKind+"/"+user }) {
			return now, trial.Refuse("an admin at the site has changed the user meanwhile")
		}
		return old, nil
	})
}
