package fleet

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/cmd/cairn/internal/kafkaops"
	"cairn/engine/api/fleet"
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
type centre struct{ *kadm.Client }

// createTopic only checks the request if validateOnly is set.
func (c centre) createTopic(ctx context.Context, site string, validateOnly bool) error {
	create, settings := c.CreateTopics, map[string]*string{}
	if validateOnly {
		create = c.ValidateCreateTopics
	}
	for name, value := range fleet.TopicSettings() {
		settings[name] = &value
	}
	results, err := create(ctx, 1, -1, settings, fleet.TopicPrefix+site)
	for _, r := range results {
		err = errors.Join(err, kafkaops.Explained(r.Err, r.ErrMessage))
	}
	return failed("create its topic", err)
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

// grant creates the site's ACL and quota, and then its user.
func (c centre) grant(ctx context.Context, site, password string) error {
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
