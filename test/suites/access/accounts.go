package main

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"cairn/test/budget"
	"cairn/test/clients"
)

// accountSettings are those of a cluster that knows its clients.
var accountSettings = []string{
	`"authorizer.class.name" = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"`,
	`"delegation.token.secret.key" = "the same on all nodes"`,
	`"ssl.client.auth" = "required"`,
}

// Who there is, and what.
const (
	bossUser    = "boss"   // an admin
	writerUser  = "writer" // may see openTopic, has a quota and a token
	openTopic   = "open"
	closedTopic = "closed"
)

// accounts are what a cluster knows of its clients.
type accounts struct {
	nodes  cluster
	token  sasl.Mechanism // the writer's
	trust  *tls.Config
	before []string // what there was at first
}

// open gives a cluster everything that it can know of a client.
func (c cluster) open(ctx context.Context) (*accounts, error) {
	a := &accounts{nodes: c}
	for name, role := range map[string]string{bossUser: "admin", writerUser: ""} {
		if err := c[0].user(ctx, name, rightPassword, role); err != nil {
			return nil, err
		}
	}
	if _, err := c[0].certificate(ctx, bossUser); err != nil {
		return nil, err
	}
	a.trust = &tls.Config{RootCAs: c[0].authority}
	boss, err := a.client(c[0], byPassword(bossUser), kgo.RequestRetries(10))
	if err != nil {
		return nil, err
	}
	defer boss.Close()
	admin := kadm.NewClient(boss)
	if _, err := admin.CreateTopics(ctx, 1, -1, nil, openTopic, closedTopic); err != nil {
		return nil, err
	}
	right := kadm.NewACLs().Allow("User:" + writerUser).Topics(openTopic).Operations(kadm.OpDescribe).ResourcePatternType(kadm.ACLPatternLiteral)
	if done, err := admin.CreateACLs(ctx, right); err != nil || done[0].Err != nil {
		return nil, errors.Join(err, done[0].Err)
	}
	name := writerUser
	if done, err := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &name}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e6}},
	}}); err != nil || done[0].Err != nil {
		return nil, errors.Join(err, done[0].Err)
	}
	if a.token, err = a.newToken(ctx, writerUser); err != nil {
		return nil, err
	}
	a.before, err = a.facts(ctx, c[0])
	return a, err
}

func byPassword(user string) sasl.Mechanism {
	return scram.Auth{User: user, Pass: rightPassword}.AsSha256Mechanism()
}

// newToken makes a delegation token of a user's.
func (a *accounts) newToken(ctx context.Context, user string) (sasl.Mechanism, error) {
	owner, err := a.client(a.nodes[0], byPassword(user), kgo.RequestRetries(10))
	if err != nil {
		return nil, err
	}
	defer owner.Close()
	t, err := kadm.NewClient(owner).CreateDelegationToken(ctx, kadm.CreateDelegationToken{})
	return scram.Auth{User: t.TokenID, Pass: base64.StdEncoding.EncodeToString(t.HMAC), IsToken: true}.AsSha256Mechanism(), err
}

// client is one that knows a single node, and tries nothing twice.
func (a *accounts) client(n *node, as sasl.Mechanism, more ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(n.scram), kgo.DialTLSConfig(a.trust), kgo.SASL(as), kgo.RequestRetries(0), kgo.DialTimeout(time.Second)}, more...)...)
}

// facts are what a node says of users, ACLs, quotas and tokens, in an order of their own.
func (a *accounts) facts(ctx context.Context, n *node) ([]string, error) {
	boss, err := a.client(n, byPassword(bossUser))
	if err != nil {
		return nil, err
	}
	defer boss.Close()
	acls := kmsg.NewPtrDescribeACLsRequest()
	acls.ResourceType, acls.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	acls.Operation, acls.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	tokens := kmsg.NewPtrDescribeDelegationTokenRequest()
	tokens.Owners = nil
	var all []string
	for _, q := range []kmsg.Request{acls, tokens, kmsg.NewPtrDescribeClientQuotasRequest(), kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()} {
		got, err := boss.SeedBrokers()[0].Request(ctx, q)
		if err != nil {
			return nil, err
		}
		switch got := got.(type) {
		case *kmsg.DescribeACLsResponse:
			all, err = reported(all, got.Resources, got.ErrorCode)
		case *kmsg.DescribeDelegationTokenResponse:
			all, err = reported(all, got.TokenDetails, got.ErrorCode)
		case *kmsg.DescribeClientQuotasResponse:
			all, err = reported(all, got.Entries, got.ErrorCode)
		case *kmsg.DescribeUserSCRAMCredentialsResponse:
			all, err = reported(all, got.Results, got.ErrorCode)
		}
		if err != nil {
			return nil, err
		}
	}
	slices.Sort(all)
	return all, nil
}

// reported adds the elements of a list as text. An empty one was lost.
func reported[T any](all []string, list []T, code int16) ([]string, error) {
	if err := kerr.ErrorForCode(code); err != nil || len(list) == 0 {
		return nil, fmt.Errorf("%d of %T: %w", len(list), list, err)
	}
	for _, one := range list {
		b, err := json.Marshal(one)
		if err != nil {
			return nil, err
		}
		all = append(all, string(b))
	}
	return all, nil
}

// same waits until every node shows what there was at first.
func (a *accounts) same(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, budget.Limit(budget.AccountsSync))
	defer cancel()
	for i, n := range a.nodes {
		err := clients.Until(ctx, func() error {
			now, err := a.facts(ctx, n)
			if err == nil && !slices.Equal(now, a.before) {
				err = fmt.Errorf("it was\n%s\nand is\n%s", strings.Join(a.before, "\n"), strings.Join(now, "\n"))
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("node %d: %w", i+1, err)
		}
	}
	return nil
}
