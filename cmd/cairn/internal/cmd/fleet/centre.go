package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"cairn/cmd/cairn/internal/kafkaops"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// A generated password cannot be guessed, so more iterations than Kafka's minimum would only slow
	// the sites' logins.
	scramIterations = 4096
	quotaKey        = "producer_byte_rate"
	// quotaBytes allows the largest report at the shortest interval.
	quotaBytes = 2 * fleet.ReportBytesMax
)

// centre changes what a site has in the central cluster. A site exists if its topic does, so the
// topic is both created and deleted last: an interrupted command can then be repeated.
type centre struct {
	*kadm.Client
	kafka *kgo.Client
}

// createTopic only checks the request if validateOnly is set.
func (c centre) createTopic(ctx context.Context, site string, validateOnly bool) error {
	return failed("create its topic", kafkaops.Named(negotiateTopic(ctx, c.kafka, fleet.TopicPrefix+site, fleet.TopicSettings(), validateOnly)))
}

// ensureTopic needs the right to create a topic only if that is missing.
func (c centre) ensureTopic(ctx context.Context, name string, settings map[string]string) error {
	if exists, err := c.exists(ctx, name); exists || err != nil {
		return err
	}
	err := negotiateTopic(ctx, c.kafka, name, settings, false)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return failed("create topic "+name, kafkaops.Named(err))
}

func (c centre) exists(ctx context.Context, topic string) (bool, error) {
	topics, err := c.ListTopics(ctx, topic)
	return topics.Has(topic), failed("look up its topic", err)
}

// deleteTopics accepts an owner whose rights cover only the topics of reports.
func (c centre) deleteTopics(ctx context.Context, site string) error {
	for _, prefix := range []string{order.TopicPrefix, order.ReplyPrefix, fleet.TopicPrefix} {
		r, err := c.DeleteTopic(ctx, prefix+site)
		hidden := prefix != fleet.TopicPrefix && errors.Is(err, kerr.TopicAuthorizationFailed)
		if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) && !hidden {
			return failed("delete its topic", kafkaops.Explained(err, r.ErrMessage))
		}
	}
	return nil
}

// account is a site's user at the centre.
type account struct{ site, user string }

// accountsOf returns the two users between which a site alternates when its password is rotated. The
// second prefix keeps them apart from those of any other site.
func accountsOf(site string) [2]account {
	return [2]account{{site, fleet.UserPrefix + site}, {site, "fleet2-" + site}}
}

// acls returns the user's rights, which imply DESCRIBE. The first is all that reports need.
func (a account) acls() []*kadm.ACLBuilder {
	allow := func(operation kadm.ACLOperation, topics ...string) *kadm.ACLBuilder {
		return kadm.NewACLs().Allow("User:" + a.user).AllowHosts("*").Topics(topics...).ResourcePatternType(kadm.ACLPatternLiteral).Operations(operation)
	}
	return []*kadm.ACLBuilder{
		allow(kadm.OpWrite, fleet.TopicPrefix+a.site), allow(kadm.OpWrite, order.ReplyPrefix+a.site), allow(kadm.OpRead, order.TopicPrefix+a.site, order.BlobTopic),
	}
}

// granted reports whether the site's ACL exists. It is created before the user and deleted after it,
// so it identifies a user as the site's even without the topic.
func (c centre) granted(ctx context.Context, a account) (found bool, _ error) {
	results, err := c.DescribeACLs(ctx, a.acls()[0])
	for _, r := range results {
		found, err = found || len(r.Described) > 0, errors.Join(err, kafkaops.Explained(r.Err, r.ErrMessage))
	}
	if errors.Is(err, kerr.SecurityDisabled) {
		return false, nil
	}
	return found, failed("look up its ACL", err)
}

// checkUserFree refuses a name whose user exists for another purpose, such as fleet-admin. The site
// would get that user's rights, and lock its owner out.
func (c centre) checkUserFree(ctx context.Context, a account) error {
	name := a.user
	users, err := c.DescribeUserSCRAMs(ctx, name)
	if u := users[name]; err == nil && !errors.Is(u.Err, kerr.ResourceNotFound) {
		err = kafkaops.Explained(u.Err, u.ErrMessage)
	}
	if err != nil || len(users[name].CredInfos) == 0 {
		return failed("look up its user", err)
	}
	if granted, err := c.granted(ctx, a); err != nil || granted {
		return err
	}
	return fmt.Errorf("the user %s already exists, and is not a site's: choose another name, or delete the user", name)
}

// grant creates the site's ACL and quota, and then its user.
func (c centre) grant(ctx context.Context, a account, password string, orders bool) (err error) {
	if err := c.checkUserFree(ctx, a); err != nil {
		return err
	}
	for _, acl := range a.acls() {
		var results kadm.CreateACLsResults
		results, err = c.CreateACLs(ctx, acl)
		for _, r := range results {
			err = errors.Join(err, kafkaops.Explained(r.Err, r.ErrMessage))
		}
		if err != nil || !orders {
			break
		}
	}
	if errors.Is(err, kerr.SecurityDisabled) {
		return errors.New("the centre does not enforce ACLs, so any client could read and forge reports: " +
			"run `cairn security enable` or configure Kafka's authorizer, or accept that with --topic-only")
	} else if err != nil {
		return failed("create its ACL", err)
	}
	if err := c.alterQuota(ctx, a, kadm.AlterClientQuotaOp{Key: quotaKey, Value: quotaBytes}); err != nil {
		return err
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
	for _, acl := range slices.Backward(a.acls()) {
		acls, err := c.DeleteACLs(ctx, acl)
		for _, r := range acls {
			err = errors.Join(err, kafkaops.Explained(r.Err, r.ErrMessage))
		}
		if err != nil && !errors.Is(err, kerr.SecurityDisabled) {
			return failed("delete its ACL", err)
		}
	}
	return c.alterQuota(ctx, a, kadm.AlterClientQuotaOp{Key: quotaKey, Remove: true})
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

// failed wraps an error that is not nil.
func failed(step string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", step, err)
}
