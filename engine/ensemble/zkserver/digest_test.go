package zkserver

import (
	"crypto"
	"testing"

	"cairn/engine/ensemble/jute"
)

// The hash of DigestAuthenticationProvider.digestAlg makes all ids: clients write them into ACLs by
// themselves.
func TestDigestsOfAnotherAlgorithm(t *testing.T) {
	b := start(t, func(c *Config) {
		c.Digest, c.SuperDigest = crypto.SHA256, "super:wjySwxg860UATFtciuZ1lpzrCHrPeov6SPu/ZD56uig="
	})
	owner := b.connect(t, longSessionMs)
	q := jute.CreateRequest{Path: "/mine", ACL: []jute.ACL{{Perms: jute.PermAll, ID: jute.ID{Scheme: jute.SchemeDigest, ID: "u:/Y8xRBngpX5duYn15uUqIRaIaCviy5TEwSk419hCwuA="}}}}
	owner.must(1, jute.OpCreate, q.Append(nil))
	for user, want := range map[string]jute.Code{"u:p": jute.OK, "u:q": jute.NoAuth, "super:test": jute.OK, "super:tset": jute.NoAuth} {
		c := b.connect(t, longSessionMs)
		c.must(jute.XidAuth, jute.OpAuth, authBody("digest", user))
		if p := c.call(1, jute.OpGetData, watchBody("/mine", false)); p.Err != want {
			t.Errorf("%s: %v, want %v", user, p.Err, want)
		}
	}
}

// ACLs of a tree that was written with another hash open to their users all the same.
func TestDigestsOfAnOlderAlgorithm(t *testing.T) {
	b := start(t, func(c *Config) { c.Digest, c.DigestOlder = crypto.SHA256, crypto.SHA1 })
	c := b.connect(t, longSessionMs)
	c.must(1, jute.OpCreate, private("/mine", "u:p"))
	c.must(jute.XidAuth, jute.OpAuth, authBody("digest", "u:p"))
	c.must(2, jute.OpGetData, watchBody("/mine", false))
}

// DigestAuthenticationProvider.enabled=false takes the scheme away.
func TestDigestsSwitchedOff(t *testing.T) {
	b := start(t, func(c *Config) { c.DigestDisabled = true })
	c := b.connect(t, longSessionMs)
	if p := c.call(jute.XidAuth, jute.OpAuth, authBody("digest", "u:p")); p.Err != jute.AuthFailed {
		t.Errorf("answered %v", p.Err)
	}
	c.closed()
}
