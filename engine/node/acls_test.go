package node

import (
	"errors"
	"testing"
	"time"

	"cairn/engine/auth"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const standardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// Users may do what they were given, on every node. Super users and
// admins may do everything. What no ACL is about is for everybody only where the settings say so.
//
// Settings: authorizer.class.name, super.users, allow.everyone.if.no.acl.found.
func TestACLsOfTheCluster(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for _, everyone := range []string{"false", "true"} {
		s := threeBrokersWith(t, func(uint64) map[string]string {
			return map[string]string{
				"listeners": loginAnywhere, "authorizer.class.name": standardAuthorizer, "super.users": "User:root;User:CN=x,O=y", "allow.everyone.if.no.acl.found": everyone,
			}
		})
		as := func(name string, node uint64) *kadm.Client {
			cl, err := kgo.NewClient(kgo.SeedBrokers(s.nodes[node].Addresses()[KafkaLogin].String()),
				kgo.SASL(scram.Auth{User: name, Pass: "correct horse"}.AsSha256Mechanism()), kgo.MetadataMinAge(10*time.Millisecond))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(cl.Close)
			return kadm.NewClient(cl)
		}
		ctx := inTime(t)
		for name, role := range map[string]auth.Role{"root": auth.NoRole, "boss": auth.Admin, "anna": auth.NoRole} {
			if err := s.nodes[1].accounts.Users.Create(ctx, name, "correct horse", role, false); err != nil {
				t.Fatal(err)
			}
		}
		s.awaitAccounts(3, 0)
		s.eventually("a super user makes topics", func() bool {
			_, err := as("root", 2).CreateTopic(ctx, 1, 3, nil, "readings")
			return err == nil || errors.Is(err, kerr.TopicAlreadyExists)
		})
		if _, err := as("boss", 3).CreateTopic(ctx, 1, 3, nil, "secret"); err != nil {
			t.Errorf("an admin: %v", err)
		}
		anna := as("anna", 3)
		sees := func() (names []string) {
			topics, err := anna.ListTopics(ctx)
			if err != nil {
				t.Fatal(err)
			}
			return topics.Names()
		}
		if everyone == "true" {
			s.eventually("anna sees both topics", func() bool { return len(sees()) == 2 })
		} else if got := len(sees()); got == 2 {
			t.Errorf("without an ACL, and everyone=%s, anna sees %d topics", everyone, got)
		}
		give := kadm.NewACLs().Allow("User:anna").AllowHosts("*").Topics("readings").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
		if got, err := as("boss", 1).CreateACLs(ctx, give); err != nil || got[0].Err != nil {
			t.Fatalf("%v %v", got, err)
		}
		s.eventually("anna sees what she may read", func() bool {
			names := sees()
			return len(names) == 1 && names[0] == "readings" || everyone == "true" && len(names) == 2
		})
		if got, err := anna.CreateACLs(ctx, give); err == nil && got[0].Err == nil && everyone == "false" {
			t.Error("anna gives herself rights")
		}
	}
}
