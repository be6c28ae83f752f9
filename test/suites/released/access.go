package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"cairn/platform/loopback"
	"cairn/test/nodes/box"
)

const (
	userName     = "sensor-7"
	userPassword = "a-test-password"
)

// securedNode enforces ACLs, and has a second listener with SASL. Clients of the plaintext listener
// are super users.
type securedNode struct {
	nodes
	sasl string
}

func newSecuredNode(dir string, _ int) (site, error) {
	config := filepath.Join(dir, "cairn.toml")
	one, err := box.New(box.Config{Data: filepath.Join(dir, "data"), Log: filepath.Join(dir, "cairn.log"), Flags: []string{"--config", config}})
	if err != nil {
		return nil, err
	}
	sasl, err := loopback.Address()
	if err != nil {
		return nil, err
	}
	text := fmt.Sprintf(`[kafka]
"listeners" = "PLAINTEXT://%s,SASL_PLAINTEXT://%s"
"authorizer.class.name" = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
"super.users" = "User:ANONYMOUS"
`, one.Kafka, sasl)
	return securedNode{nodes{one}, sasl}, errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(config, []byte(text), 0o644))
}

// writeAccess creates a user with a quota, who may describe every topic but one.
func (n securedNode) writeAccess(ctx context.Context) error {
	return withKafka(ctx, n.Kafka(), func(ctx context.Context, admin *kadm.Client, _ *kgo.Client) error {
		users, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: userName, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: userPassword}})
		if err = errors.Join(err, users.Error()); err != nil {
			return fmt.Errorf("create a user: %w", err)
		}
		for _, acl := range []*kadm.ACLBuilder{kadm.NewACLs().Allow("User:" + userName).Topics("*"), kadm.NewACLs().Deny("User:" + userName).Topics("gzip")} {
			created, err := admin.CreateACLs(ctx, acl.ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribe))
			if err != nil {
				return fmt.Errorf("create an ACL: %w", err)
			}
			if created[0].Err != nil {
				return fmt.Errorf("create an ACL: %w", created[0].Err)
			}
		}
		quotas, err := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new(userName)}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e6}},
		}})
		if err != nil {
			return fmt.Errorf("set a quota: %w", err)
		}
		return quotas[0].Err
	})
}

// readAccess notes the users, ACLs and quotas, and checks that the user's password and ACLs apply.
func (n securedNode) readAccess(ctx context.Context, f Facts) error {
	err := withKafka(ctx, n.Kafka(), func(ctx context.Context, admin *kadm.Client, _ *kgo.Client) error {
		users, usersErr := admin.DescribeUserSCRAMs(ctx)
		acls, aclsErr := admin.DescribeACLs(ctx, kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).
			Allow().AllowHosts().Deny().DenyHosts().Operations(kadm.OpAny))
		quotas, quotasErr := admin.DescribeClientQuotas(ctx, false, nil)
		if err := errors.Join(usersErr, aclsErr, quotasErr); err != nil {
			return err
		}
		if len(users) != 1 || len(acls) != 1 || len(acls[0].Described) != 2 || len(quotas) != 1 {
			return fmt.Errorf("want one user, two ACLs and one quota, got %v, %v and %v", users, acls, quotas)
		}
		f["user "+userName] = fmt.Sprint(users[userName].CredInfos)
		f["quota of "+quotas[0].Entity.String()] = fmt.Sprint(quotas[0].Values)
		for _, acl := range acls[0].Described {
			f["ACL on "+acl.Name] = fmt.Sprint(acl)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return withKafka(ctx, []string{n.sasl}, func(ctx context.Context, admin *kadm.Client, _ *kgo.Client) error {
		visible, err := admin.ListTopics(ctx)
		if err != nil || !visible.Has("zstd") || visible.Has("gzip") {
			return errors.Join(fmt.Errorf("%s sees the topics %v, want zstd and not gzip", userName, visible.Names()), err)
		}
		return nil
	}, kgo.SASL(scram.Auth{User: userName, Pass: userPassword}.AsSha512Mechanism()))
}
