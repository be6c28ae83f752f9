package auth

import (
	"net/netip"
	"testing"
)

func TestAnswerOfAZooKeeperClient(t *testing.T) {
	t.Parallel()
	const name, password = `b"e`, "Schlüssel 1"
	u := New(new(Memory))
	if err := u.Alter(t.Context(), name, func(now User) (User, error) { return now.WithZooKeeper(password).WithPassword(password) }); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, password string
		ok             bool
	}{{name, password, true}, {name, "Schlussel 1", false}, {"be", password, false}} {
		l := u.BeginDigestMD5(netip.MustParseAddr("192.0.2.1"), 0, nil)
		challenge, _, err := l.Step(nil)
		if err != nil {
			t.Fatal(err)
		}
		check, response, err := RespondDigestMD5(challenge, c.name, c.password)
		if err != nil {
			t.Fatal(err)
		}
		last, who, err := l.Step(response)
		if (err == nil) != c.ok || (who != nil) != c.ok || check.Check(last) != c.ok || check.Check([]byte("rspauth=")) {
			t.Errorf("%v: %v %v", c, who, err)
		}
	}
	for _, bad := range []string{"", "x", `realm="zk-sasl-md5"`, `realm="elsewhere",nonce="n"`} {
		if _, _, err := RespondDigestMD5([]byte(bad), name, password); err == nil {
			t.Errorf("%q is answered", bad)
		}
	}
}
