package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
)

const (
	// A generated password cannot be guessed, so more iterations than Kafka's minimum would only slow
	// the sites' logins.
	scramIterations = 4096
	quotaKey        = "producer_byte_rate"
	// quotaBytes allows the largest report at the shortest interval.
	quotaBytes = 2 * fleet.ReportBytesMax
)

// account is a site's user at the centre.
type account struct{ site, user string }

// accountsOf returns the two users between which a site alternates when its password is rotated. The
// second prefix keeps them apart from those of any other site.
func accountsOf(site string) [2]account {
	return [2]account{{site, fleet.UserPrefix + site}, {site, "fleet2-" + site}}
}

// rights says what a site may do besides reporting.
type rights struct{ orders, uplink bool }

// acls returns the user's rights, which imply DESCRIBE. The first is all that reports need.
func (a account) acls(r rights) []*kadm.ACLBuilder {
	all := []*kadm.ACLBuilder{a.allow(kadm.OpWrite, fleet.TopicPrefix+a.site)}
	if r.orders {
		all = append(all, a.allow(kadm.OpWrite, order.ReplyPrefix+a.site), a.allow(kadm.OpRead, order.TopicPrefix+a.site, order.BlobTopic))
	}
	if r.uplink {
		all = append(all, a.uplinkACL().Operations(kadm.OpWrite, kadm.OpRead, kadm.OpCreate, kadm.OpDescribeConfigs))
	}
	return all
}

func (a account) allow(operation kadm.ACLOperation, topics ...string) *kadm.ACLBuilder {
	return kadm.NewACLs().Allow("User:" + a.user).AllowHosts("*").Topics(topics...).ResourcePatternType(kadm.ACLPatternLiteral).Operations(operation)
}

func (a account) uplinkACL() *kadm.ACLBuilder {
	return a.allow(kadm.OpWrite, a.site+".").ResourcePatternType(kadm.ACLPatternPrefixed)
}

// granted reports whether the site's ACL exists. It is created before the user and deleted after it,
// so it identifies a user as the site's even without the topic.
func (c centre) granted(ctx context.Context, a account) (bool, error) {
	return c.hasACL(ctx, a.acls(rights{})[0])
}

// unusedUsers returns those of a site's two users that are not granted.
func (c centre) unusedUsers(ctx context.Context, site string) (unused []string, _ error) {
	for _, a := range accountsOf(site) {
		if granted, err := c.granted(ctx, a); err != nil {
			return nil, err
		} else if !granted {
			unused = append(unused, a.user)
		}
	}
	return unused, nil
}

// hasUplink reports whether a site was added with --uplink.
func (c centre) hasUplink(ctx context.Context, site string) (bool, error) {
	both := accountsOf(site)
	return c.hasACL(ctx, both[0].uplinkACL().Allow("User:"+both[0].user, "User:"+both[1].user))
}

func (c centre) hasACL(ctx context.Context, acl *kadm.ACLBuilder) (found bool, _ error) {
	results, err := c.DescribeACLs(ctx, acl)
	for _, r := range results {
		found, err = found || len(r.Described) > 0, errors.Join(err, kafkaops.Explained(r.Err, r.ErrMessage))
	}
	if errors.Is(err, kerr.SecurityDisabled) {
		return false, nil
	}
	return found, failed("look up its ACL", err)
}

func (c centre) createACLs(ctx context.Context, acls ...*kadm.ACLBuilder) error {
	for _, acl := range acls {
		results, err := c.CreateACLs(ctx, acl)
		for _, r := range results {
			err = errors.Join(err, kafkaops.Explained(r.Err, r.ErrMessage))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// hasUser reports whether the site's user exists. It fails for a user that has another purpose, such as
// fleet-admin. The site would get that user's rights, and lock its owner out.
func (c centre) hasUser(ctx context.Context, a account) (bool, error) {
	name := a.user
	users, err := c.DescribeUserSCRAMs(ctx, name)
	if u := users[name]; err == nil && !errors.Is(u.Err, kerr.ResourceNotFound) {
		err = kafkaops.Explained(u.Err, u.ErrMessage)
	}
	if err != nil || len(users[name].CredInfos) == 0 {
		return false, failed("look up its user", err)
	}
	if granted, err := c.granted(ctx, a); err != nil || granted {
		return granted, err
	}
	return false, fmt.Errorf("the user %s already exists, and is not a site's: choose another name, or delete the user", name)
}

// grant creates the site's ACL and quota, and then its user. A site keeps its uplink's rights, and then
// has no quota, which would throttle the uplink.
func (o *owner) grant(ctx context.Context, a account, password string, r rights) error {
	c := o.at
	if _, err := c.hasUser(ctx, a); err != nil {
		return err
	}
	had, err := c.hasUplink(ctx, a.site)
	if err != nil {
		return err
	}
	r.uplink = r.uplink || had
	err = c.createACLs(ctx, a.acls(r)...)
	if errors.Is(err, kerr.SecurityDisabled) {
		return errors.New("the centre does not enforce ACLs, so any client could read and forge reports: " +
			"run `cairn security enable` or configure Kafka's authorizer, or accept that with --topic-only")
	} else if err != nil {
		return failed("create its ACL", err)
	}
	if err := c.alterQuota(ctx, a, kadm.AlterClientQuotaOp{Key: quotaKey, Value: quotaBytes, Remove: r.uplink}); err != nil && !r.uplink {
		o.note("warning: the centre does not limit the traffic of sites: %v", err)
	}
	return c.alterUser(ctx, nil, []kadm.UpsertSCRAM{{User: a.user, Mechanism: kadm.ScramSha512, Iterations: scramIterations, Password: password}})
}

// revoke deletes whatever exists of that. `cairn user passwd` may have added a second mechanism.
func (c centre) revoke(ctx context.Context, a account) error {
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		err := c.alterUser(ctx, []kadm.DeleteSCRAM{{User: a.user, Mechanism: mechanism}}, nil)
		if err != nil && !errors.Is(err, kerr.ResourceNotFound) {
			return err
		}
	}
	for _, acl := range slices.Backward(a.acls(rights{orders: true, uplink: true})) {
		acls, err := c.DeleteACLs(ctx, acl)
		for _, r := range acls {
			err = errors.Join(err, kafkaops.Explained(r.Err, r.ErrMessage))
		}
		if err != nil && !errors.Is(err, kerr.SecurityDisabled) {
			return failed("delete its ACL", err)
		}
	}
	_ = c.alterQuota(ctx, a, kadm.AlterClientQuotaOp{Key: quotaKey, Remove: true}) // some centres have no quotas
	return nil
}

// revokeSecond deletes the site's second user, unless a user of that name is not the site's.
func (c centre) revokeSecond(ctx context.Context, site string) error {
	if granted, err := c.granted(ctx, accountsOf(site)[1]); !granted {
		return err
	}
	return c.revoke(ctx, accountsOf(site)[1])
}

func (c centre) alterQuota(ctx context.Context, a account, op kadm.AlterClientQuotaOp) error {
	user := kadm.ClientQuotaEntity{{Type: "user", Name: &a.user}}
	results, err := c.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{Entity: user, Ops: []kadm.AlterClientQuotaOp{op}}})
	for _, r := range results {
		err = errors.Join(err, kafkaops.Explained(r.Err, r.ErrMessage))
	}
	return failed("change its quota", err)
}

func (c centre) alterUser(ctx context.Context, deletions []kadm.DeleteSCRAM, upserts []kadm.UpsertSCRAM) error {
	results, err := c.AlterUserSCRAMs(ctx, deletions, upserts)
	for _, r := range results {
		err = errors.Join(err, kafkaops.Explained(r.Err, r.ErrMessage))
	}
	return failed("change its user", err)
}
