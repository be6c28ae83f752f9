// Package lockouts is the service that reports users whose clients have worked, and are refused since
// a change of their rights or their password. It combines the activity logs of all nodes, because a
// client may work on a partition's leader and then be refused by its bootstrap server.
//
// Its one goroutine saves this node's log (file.go).
package lockouts

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/activity"
	"cairn/engine/auth/policy"
	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/service"
)

// Clients of a user are refused since a change of the ACLs or the password. It is bad from the
// third refusal on. It ends when the access is restored, or a day after the last refusal. Grade:
// note or bad.
const codeLockedOut doctor.Code = "user-locked-out"

const (
	refusalsQuery = "activity-refusals"
	findQuery     = "activity-find"
	forgetQuery   = "activity-forget"
	queryTimeout  = 2 * time.Second
	// keysPerQuery fits into a request with the longest names.
	keysPerQuery = 64
	findingsMax  = 50
)

type lockouts struct {
	env *service.Env
	log *activity.Log
}

// lockout is one user's action with the most refusals.
type lockout activity.Entry

// Open implements service.Open.
func Open(cfg service.Config, env *service.Env) (service.Service, error) {
	l := &lockouts{env, auth.ActivityOf(env.Accounts.Users)}
	l.log.SetCheck(activity.Login, func(e activity.Entry) bool { // any client can cause failed logins
		user, exists := env.Accounts.Users.Find(e.User)
		return !exists || user.PasswordID() == e.Credential
	})
	env.Host.Handle(refusalsQuery, func(json.RawMessage) (any, error) { return l.log.Refusals(), nil })
	env.Host.Handle(findQuery, host.Decoded(func(keys []activity.Key) (any, error) { return l.log.Find(keys), nil }))
	env.Host.Handle(forgetQuery, host.Decoded(func(user string) (any, error) {
		l.log.Forget(user)
		return true, nil
	}))
	return service.Service{Routes: l.addRoutes, Findings: l.findings, Offers: offer.Set{service.Lockouts(l)}, Close: l.persist(cfg.Data)}, nil
}

type userPath struct {
	User string `path:"user" maxLength:"255"`
}

func (l *lockouts) addRoutes(t *route.Table) {
	route.Handle(t, route.Route{
		ID: "acknowledgeLockout", Method: http.MethodPost, Path: "/lockouts/{user}/acknowledge", Tag: "Security", Access: route.Admins,
		Summary: "Clear the finding about a user whose access was revoked on purpose",
	}, func(ctx context.Context, in *userPath) (route.None, error) {
		if err := l.Forget(ctx, in.User); err != nil {
			return route.None{}, route.WithStatus(http.StatusServiceUnavailable, err)
		}
		return route.None{}, nil
	})
}

func (l *lockouts) findings() (found []doctor.Finding) {
	all := l.find(l.env.Host.Context())
	users := slices.SortedFunc(maps.Keys(all), func(a, b string) int { return cmp.Or(len(all[b].Refused)-len(all[a].Refused), cmp.Compare(a, b)) })
	for _, user := range users[:min(len(users), findingsMax)] {
		f := doctor.Finding{Grade: doctor.Note, Code: codeLockedOut, Subject: "user/" + user, Text: all[user].describe()}
		if len(all[user].Refused) >= activity.RefusalsMax {
			f.Grade = doctor.Bad
		}
		found = append(found, doctor.Acknowledgeable(f, "lockouts", user))
	}
	return found
}

func (o lockout) describe() string {
	since := time.Unix(o.Worked, 0).UTC().Format(time.RFC3339)
	if o.Action == activity.Login {
		return fmt.Sprintf("user %q last logged in at %s, and is refused since the password has changed: give its clients the new password", o.User, since)
	}
	return fmt.Sprintf("user %q could %s %q until %s, and is now refused: check its ACLs", o.User, o.Action, o.Example, since)
}

// Describe implements service.Lockouts.
func (l *lockouts) Describe(ctx context.Context) map[string]string {
	texts := map[string]string{}
	for user, o := range l.find(ctx) {
		texts[user] = o.describe()
	}
	return texts
}

// Forget implements service.Lockouts.
func (l *lockouts) Forget(ctx context.Context, user string) error {
	l.log.Forget(user)
	for _, r := range host.QueryOthers[bool](ctx, l.env.Host, l.online(), forgetQuery, user) {
		if r.Err != nil {
			return fmt.Errorf("node %d: %w", r.Node, r.Err)
		}
	}
	return nil
}

func (l *lockouts) find(ctx context.Context) map[string]lockout {
	all := map[string]lockout{}
	for _, e := range l.refused(ctx) {
		if !e.LockedOut(l.env.Clock.Now().Wall) || !l.log.Revoked(e) {
			continue
		}
		o := all[e.User]
		if cmp.Or(len(e.Refused)-len(o.Refused), cmp.Compare(e.Action, o.Action), cmp.Compare(o.Name, e.Name)) > 0 {
			all[e.User] = lockout(e)
		}
	}
	return all
}

// refused returns the merged entries of the keys that any node has refused. It does without a node
// that fails to respond, which has a finding of its own.
func (l *lockouts) refused(ctx context.Context) map[activity.Key]activity.Entry {
	if !l.env.Accounts.Users.Any() && !l.enforcesACLs() {
		return nil
	}
	all, nodes := map[activity.Key]activity.Entry{}, l.online()
	gather := func(found []activity.Entry, query string, request any) {
		ctx, cancel := context.WithTimeout(ctx, queryTimeout)
		defer cancel()
		for _, r := range host.QueryOthers[[]activity.Entry](ctx, l.env.Host, nodes, query, request) {
			found = append(found, r.Value...)
			if r.Err != nil {
				nodes = slices.DeleteFunc(nodes, func(node int32) bool { return node == r.Node })
			}
		}
		for _, e := range found {
			all[e.Key] = e.Merge(all[e.Key])
		}
	}
	gather(l.log.Refusals(), refusalsQuery, nil)
	for keys := range slices.Chunk(slices.Collect(maps.Keys(all)), keysPerQuery) {
		gather(l.log.Find(keys), findQuery, keys)
	}
	return all
}

// enforcesACLs reports whether any client of this node needs an ACL.
func (l *lockouts) enforcesACLs() bool {
	own := l.env.Security.Own()
	return own.ACLs == policy.Required || slices.ContainsFunc(own.Listeners, func(l policy.Listener) bool { return l.ACLs == policy.Required })
}

func (l *lockouts) online() (nodes []int32) {
	for _, n := range l.env.Features.Nodes() {
		if n.Online {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes
}
