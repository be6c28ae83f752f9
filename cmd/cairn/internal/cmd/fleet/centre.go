package fleet

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/internal/kafkaops"
	"cairn/engine/api/fleet"
	"cairn/engine/api/kafkaadmin"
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
	topic := kafkaadmin.NewTopic(fleet.TopicPrefix+site, 1, -1, fleet.TopicSettings())
	return failed("create its topic", kafkaops.Named(kafkaadmin.CreateTopic(ctx, c.kafka, topic, 15*time.Second, validateOnly)))
}

func (c centre) exists(ctx context.Context, site string) (bool, error) {
	topics, err := c.ListTopics(ctx, fleet.TopicPrefix+site)
	return topics.Has(fleet.TopicPrefix + site), failed("look up its topic", err)
}

func (c centre) deleteTopic(ctx context.Context, site string) error {
	r, err := c.DeleteTopic(ctx, fleet.TopicPrefix+site)
	return failed("delete its topic", kafkaops.Explained(err, r.ErrMessage))
}

// writeACL is the site's only right. It implies DESCRIBE.
func writeACL(site string) *kadm.ACLBuilder {
	return kadm.NewACLs().Allow("User:" + fleet.UserPrefix + site).AllowHosts("*").
		Topics(fleet.TopicPrefix + site).ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite)
}

// granted reports whether the site's ACL exists. It is created before the user and deleted after it,
// so it identifies a user as the site's even without the topic.
func (c centre) granted(ctx context.Context, site string) (found bool, _ error) {
	results, err := c.DescribeACLs(ctx, writeACL(site))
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
func (c centre) checkUserFree(ctx context.Context, site string) error {
	name := fleet.UserPrefix + site
	users, err := c.DescribeUserSCRAMs(ctx, name)
	if u := users[name]; err == nil && !errors.Is(u.Err, kerr.ResourceNotFound) {
		err = kafkaops.Explained(u.Err, u.ErrMessage)
	}
	if err != nil || len(users[name].CredInfos) == 0 {
		return failed("look up its user", err)
	}
	if granted, err := c.granted(ctx, site); err != nil || granted {
		return err
	}
	return fmt.Errorf("the user %s already exists, and is not a site's: choose another name, or delete the user", name)
}

// grant creates the site's ACL and quota, and then its user.
func (c centre) grant(ctx context.Context, site, password string) error {
	if err := c.checkUserFree(ctx, site); err != nil {
		return err
	}
	acls, err := c.CreateACLs(ctx, writeACL(site))
	for _, r := range acls {
		err = errors.Join(err, kafkaops.Explained(r.Err, r.ErrMessage))
	}
	if errors.Is(err, kerr.SecurityDisabled) {
		return errors.New("the centre does not enforce ACLs, so any client could read and forge reports: " +
			"run `cairn security enable` or configure Kafka's authorizer, or accept that with --topic-only")
	} else if err != nil {
		return failed("create its ACL", err)
	}
	if err := c.alterQuota(ctx, site, kadm.AlterClientQuotaOp{Key: quotaKey, Value: quotaBytes}); err != nil {
		return err
	}
	return c.alterUser(ctx, nil, []kadm.UpsertSCRAM{{User: fleet.UserPrefix + site, Mechanism: kadm.ScramSha512, Iterations: scramIterations, Password: password}})
}

// revoke deletes whatever exists of that. `cairn user passwd` may have added a second mechanism.
func (c centre) revoke(ctx context.Context, site string) error {
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		err := c.alterUser(ctx, []kadm.DeleteSCRAM{{User: fleet.UserPrefix + site, Mechanism: mechanism}}, nil)
		if err != nil && !errors.Is(err, kerr.ResourceNotFound) {
			return err
		}
	}
	acls, err := c.DeleteACLs(ctx, writeACL(site))
	for _, r := range acls {
		err = errors.Join(err, kafkaops.Explained(r.Err, r.ErrMessage))
	}
	if err != nil && !errors.Is(err, kerr.SecurityDisabled) {
		return failed("delete its ACL", err)
	}
	return c.alterQuota(ctx, site, kadm.AlterClientQuotaOp{Key: quotaKey, Remove: true})
}

func (c centre) alterQuota(ctx context.Context, site string, op kadm.AlterClientQuotaOp) error {
	user := kadm.ClientQuotaEntity{{Type: "user", Name: new(fleet.UserPrefix + site)}}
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
