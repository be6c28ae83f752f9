package fleet

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
	"cairn/engine/kafka/retry"
)

// warnIfOpen names the setting under which a site has more rights than its ACL. It says nothing if the
// caller may not read the broker's settings.
func warnIfOpen(c *cobra.Command, client *kgo.Client) {
	const name = "allow.everyone.if.no.acl.found"
	broker, _ := kafkaops.OnlineBroker(c.Context(), client, nil)
	settings, _ := kafkaops.DescribeSettings(c.Context(), client, kmsg.ConfigResourceTypeBroker, broker)
	for _, s := range settings {
		if s.Name == name && s.Value != nil && strings.EqualFold(*s.Value, "true") {
			cli.Note(c, "the centre has %s=true, so a site can use every resource without an ACL, and may be able to change ACLs", name)
		}
	}
}

// keepVisible is for a centre that allows everyone what no ACL covers, and hides that setting. A site's
// ACLs there hide its topics from an owner without ACLs, who therefore gets one too.
func (o *owner) keepVisible(ctx context.Context, site string, uplink bool) error {
	topic := fleet.TopicPrefix + site
	err := retry.For(requestTimeout/6)(ctx, func() error { return o.at.describe(ctx, topic) }) // a broker that has the topic has its ACLs
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return nil
	}
	o.note("warning: the centre seems to have allow.everyone.if.no.acl.found=true, so a site can use every resource without an ACL, and may be able to change ACLs")
	user, _ := o.c.Flags().GetString("user")
	if user == "" {
		o.note("warning: the site's ACLs now hide its topics from you: allow your principal all operations on the topics with the prefix _fleet.")
		return nil
	}
	own := account{site, user}
	acls := []*kadm.ACLBuilder{own.allow(kadm.OpAll, topic, order.TopicPrefix+site, order.ReplyPrefix+site, order.BlobTopic, order.SitesTopic)}
	if uplink {
		acls = append(acls, own.uplinkACL().Operations(kadm.OpAll))
	}
	o.note("user %s gets ACLs for the topics of site %s, which the site's ACLs would otherwise hide", user, site)
	return failed("keep its topics visible", o.at.createACLs(ctx, acls...))
}

// describe returns a topic's error in the current metadata.
func (c centre) describe(ctx context.Context, topic string) error {
	response, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(ctx, c.kafka)
	if err != nil || len(response.Topics) != 1 {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].ErrorCode)
}
