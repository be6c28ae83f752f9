package kafkaserver

import (
	"cmp"
	"encoding/base64"
	"errors"
	"testing"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/acl"
	"cairn/engine/auth/policy"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// The table of all roles and operations needs whole nodes, and is in test/suites/security.

func adminClient(t *testing.T, address string, login ...sasl.Mechanism) *kadm.Client {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.SASL(login...), kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return kadm.NewClient(cl)
}

func setPassword(t *testing.T, adm *kadm.Client, user string) error {
	t.Helper()
	got, err := adm.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}})
	return cmp.Or(err, got.Error())
}

func TestOnlyOpenClustersWithoutAnAdminLetAnyoneCreateUsers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		open bool
		role auth.Role // of anna, who sends the request
		root auth.Role
		want error
	}{
		{"open, without an admin", true, auth.NoRole, auth.Viewer, nil},
		{"open, without an admin, by a viewer", true, auth.Viewer, auth.NoRole, kerr.ClusterAuthorizationFailed},
		{"open, with an admin", true, auth.NoRole, auth.Admin, kerr.ClusterAuthorizationFailed},
		{"closed, without an admin", false, auth.NoRole, auth.NoRole, kerr.ClusterAuthorizationFailed},
	} {
		r := withLogin(t, func(cfg *Config) {
			if c.open {
				cfg.Listeners = append(cfg.Listeners, ListenerConfig{Name: "PLAINTEXT", Address: "127.0.0.1:0"})
			}
		})
		users := r.deps.Users
		if err := errors.Join(users.Create(t.Context(), "root", password, c.root, false),
			users.Alter(t.Context(), "anna", func(u auth.User) (auth.User, error) { return u.WithRole(c.role), nil })); err != nil {
			t.Fatal(err)
		}
		if err := setPassword(t, adminClient(t, r.address, mechanisms("anna", password)[auth.Plain]), "bert"); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", c.name, err, c.want)
		}
	}
}

// A delegation token expires. With its owner's password, its holder would keep the rights for ever.
func TestTokenCannotChangeItsOwnersPassword(t *testing.T) {
	t.Parallel()
	r := withLogin(t, nil)
	users := r.deps.Users
	users.Tokens = auth.NewDelegations(new(auth.Memory), auth.DelegationRules{Key: "k", Last: time.Hour, Each: time.Hour})
	token, err := users.Tokens.Create(t.Context(), auth.Delegation{}.Of(users.Called("anna")), 0, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	byToken := scram.Auth{User: token.ID, Pass: base64.StdEncoding.EncodeToString(users.Tokens.Secret(token)), IsToken: true}
	if err := setPassword(t, adminClient(t, r.address, byToken.AsSha256Mechanism()), "anna"); !errors.Is(err, kerr.ClusterAuthorizationFailed) {
		t.Errorf("by token: %v", err)
	}
	if err := setPassword(t, adminClient(t, r.address, mechanisms("anna", password)[auth.Plain]), "anna"); err != nil {
		t.Errorf("by password: %v", err)
	}
}

func TestTrustStoreIsNotReplacedByDefault(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		authorizer *acl.Config
		policy     policy.Policy
	}{{authorizer: &acl.Config{AllowIfNone: true}}, {policy: policy.Policy{ACLs: policy.Transition}}} {
		r := withLogin(t, func(cfg *Config) { cfg.Authorizer = c.authorizer }, func(cfg *rigConfig) {
			cfg.deps.Controller, cfg.deps.ACLs, cfg.deps.Policy = obliging{}, obliging{}, new(policy.Live)
			cfg.deps.Policy.Set(policy.Access{Policy: c.policy})
		})
		adm := adminClient(t, r.address, mechanisms("anna", password)[auth.Plain])
		for name, want := range map[string]error{"listener.name.ssl.ssl.truststore.location": kerr.ClusterAuthorizationFailed, "log.retention.ms": nil} {
			got, err := adm.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: name, Value: kadm.StringPtr("1")}})
			for _, one := range got {
				err = cmp.Or(err, one.Err)
			}
			if !errors.Is(err, want) {
				t.Errorf("%+v: %s: %v, want %v", c, name, err, want)
			}
		}
	}
}
