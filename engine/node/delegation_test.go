package node

import (
	"encoding/base64"
	"errors"
	"testing"
	"time"

	"cairn/engine/auth"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// A user makes a token, and a program logs in with it at another node, as that user. It makes no
// tokens itself. Others see and renew only what they may. A token that has ended lets nobody in.
//
// Settings: delegation.token.secret.key, delegation.token.max.lifetime.ms,
// delegation.token.expiry.time.ms, delegation.token.expiry.check.interval.ms.
func TestDelegationTokens(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := threeBrokersWith(t, func(uint64) map[string]string {
			return map[string]string{
				"listeners": loginAnywhere, "authorizer.class.name": standardAuthorizer, "delegation.token.secret.key": "the same on all",
				"delegation.token.max.lifetime.ms": "7200000", "delegation.token.expiry.time.ms": "3600000", "delegation.token.expiry.check.interval.ms": "200",
			}
		})
		ctx := inTime(t)
		for name, role := range map[string]auth.Role{"anna": auth.NoRole, "bert": auth.NoRole, "boss": auth.Admin} {
			if err := s.nodes[1].accounts.Users.Create(ctx, name, "correct horse", role, false); err != nil {
				t.Fatal(err)
			}
		}
		by := func(node uint64, m sasl.Mechanism) *kadm.Client {
			cl, err := kgo.NewClient(kafkaDialer, kgo.SeedBrokers(s.nodes[node].Addresses()[KafkaLogin].String()), kgo.SASL(m), kgo.RequestRetries(0))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(cl.Close)
			return kadm.NewClient(cl)
		}
		as := func(name string) *kadm.Client {
			return by(1, scram.Auth{User: name, Pass: "correct horse"}.AsSha256Mechanism())
		}
		anna, bert, boss := as("anna"), as("bert"), as("boss")
		s.awaitAccounts(3, 0)
		token, err := anna.CreateDelegationToken(ctx, kadm.CreateDelegationToken{MaxLifetime: time.Hour * 24})
		if err != nil || token.Owner.Name != "anna" || token.MaxTimestamp.Sub(token.IssueTimestamp) != 2*time.Hour || token.ExpiryTimestamp.Sub(token.IssueTimestamp) != time.Hour {
			t.Fatalf("%+v %v", token, err)
		}
		program := scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}
		s.awaitAccounts(3, 1)
		there := by(3, program.AsSha512Mechanism())
		if _, err := there.ListBrokers(ctx); err != nil {
			t.Fatalf("a program logs in at another node: %v", err)
		}
		if _, err := there.CreateDelegationToken(ctx, kadm.CreateDelegationToken{}); !errors.Is(err, kerr.DelegationTokenRequestNotAllowed) {
			t.Errorf("a program makes a token: %v", err)
		}
		if _, err := bert.CreateDelegationToken(ctx, kadm.CreateDelegationToken{Owner: &kadm.Principal{Type: "User", Name: "anna"}}); !errors.Is(err, kerr.DelegationTokenAuthorizationFailed) {
			t.Errorf("bert makes a token of anna's: %v", err)
		}
		if _, err := bert.RenewDelegationToken(ctx, token.HMAC, time.Hour); !errors.Is(err, kerr.DelegationTokenOwnerMismatch) {
			t.Errorf("bert renews anna's token: %v", err)
		}
		for name, c := range map[string]struct {
			who  *kadm.Client
			sees int
		}{"anna": {anna, 1}, "bert": {bert, 0}, "boss": {boss, 1}} {
			if got, err := c.who.DescribeDelegationTokens(ctx); err != nil || len(got) != c.sees {
				t.Errorf("%s sees %d tokens, want %d: %v", name, len(got), c.sees, err)
			}
		}
		short, err := anna.RenewDelegationToken(ctx, token.HMAC, time.Second)
		if err != nil || time.Until(short) > 2*time.Second {
			t.Fatalf("renewed until %v: %v", short, err)
		}
		s.awaitAccounts(3, 0) // the token expires, and is deleted
		if _, err := by(3, program.AsSha512Mechanism()).ListBrokers(ctx); err == nil {
			t.Error("a token that has ended lets a program in")
		}
	})
}
