package node

import (
	"crypto/rand"
	"crypto/x509"
	"net/netip"
	"strings"
	"testing"
	"time"

	"cairn/engine/auth"
	"cairn/engine/control/accounts"
	"cairn/engine/control/cluster"
	"cairn/platform/identity"
	"cairn/platform/timetest"
)

// Whoever knows the cluster's secret makes its first user from elsewhere, and learns how to know the
// nodes. Nobody else does.
func TestFirstUserByTheSecret(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := newServers(t, 0)
		secret, address := s.invited()
		dial := timetest.DialContext
		q := accounts.UserChange{Name: "anna", Password: "correct horse", Role: "admin"}
		other, err := identity.NewSecret(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := cluster.CreateUser(t.Context(), dial, address, other, q); err == nil || s.nodes[1].accounts.Users.Any() {
			t.Errorf("by another secret: %v", err)
		}
		authority, err := cluster.CreateUser(t.Context(), dial, address, secret, q)
		if err != nil || !x509.NewCertPool().AppendCertsFromPEM([]byte(authority)) {
			t.Fatalf("%q %v", authority, err)
		}
		if again, err := cluster.FetchCA(t.Context(), dial, address, secret); err != nil || again != authority {
			t.Errorf("the certificate alone: %q %v", again, err)
		}
		if _, err := cluster.FetchCA(t.Context(), dial, address, other); err == nil {
			t.Error("anybody hears it, who could not tell it from another one")
		}
		if u, ok := s.nodes[1].accounts.Users.Find("anna"); !ok || u.Role() != auth.Admin {
			t.Errorf("%+v", u)
		}
		if _, err := cluster.CreateUser(t.Context(), dial, address, secret, q); err == nil || !strings.Contains(err.Error(), "already") {
			t.Errorf("twice: %v", err)
		}
		change := accounts.UserChange{Name: "anna", Password: "battery staple", ZooKeeper: true}
		if _, err := cluster.SetPassword(t.Context(), dial, address, other, change); err == nil {
			t.Error("another secret changes a password")
		}
		if _, err := cluster.SetPassword(t.Context(), dial, address, secret, change); err != nil {
			t.Fatal(err)
		}
		passwords := auth.NewPasswords(s.nodes[1].accounts.Users, func() time.Duration { return 0 })
		if who, err := passwords.Check(netip.Addr{}, "anna", change.Password); err != nil || passwords.RoleOf(who) != auth.Admin {
			t.Errorf("the new password: %v, role %q", err, passwords.RoleOf(who))
		}
	})
}
