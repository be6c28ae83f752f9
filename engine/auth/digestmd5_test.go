package auth

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
)

// The example of RFC 2831, 4, whose server is another one.
func TestDigestOfTheRFC(t *testing.T) {
	fields, err := parseDirectives(`charset=utf-8,username="chris",realm="elwood.innosoft.com",nonce="OA6MG9tEQGm2hh",nc=00000001,` +
		`cnonce="OA6MHXh6VqTrRk",digest-uri="imap/elwood.innosoft.com",response=d388dad90d4bbd760a152321f2143af7,qop=auth`)
	if err != nil || fields["username"] != "chris" || fields["response"] != "d388dad90d4bbd760a152321f2143af7" || len(fields) != 9 {
		t.Fatalf("%v %v", fields, err)
	}
	for _, bad := range []string{"x", `a="b`, `a=b,a=c`, `a="\`, `a=b,"`} {
		if fields, err := parseDirectives(bad); err == nil {
			t.Errorf("%q is %v", bad, fields)
		}
	}
}

// respondTo is what a client says to the server's question.
func respondTo(request, name, password, more string) string {
	q, _ := parseDirectives(request)
	uri := digestURI
	session := string(digestSecret(name, password)) + ":" + q["nonce"] + ":mine"
	response := hashed(hashed(session) + ":" + q["nonce"] + ":00000001:mine:auth:" + hashed("AUTHENTICATE:"+uri))
	return `username="` + strings.ReplaceAll(name, `"`, `\"`) + `",realm="` + q["realm"] + `",nonce="` + q["nonce"] + `",nc=00000001,cnonce="mine",digest-uri="` + uri +
		`",response=` + response + more
}

func TestWhoLogsInToZooKeeper(t *testing.T) {
	u := New(new(Memory))
	for _, name := range []string{"anna", `b"e`, "carl"} {
		if err := u.Alter(t.Context(), name, func(now User) (User, error) {
			next, err := now.WithPassword("Schlüssel 1")
			if name != "carl" {
				next = next.WithZooKeeper("Schlüssel 1")
			}
			return next, err
		}); err != nil {
			t.Fatal(err)
		}
	}
	others := map[string]string{"zk": "secretword", "anna": "of the file"}
	from := netip.MustParseAddr("192.0.2.1")
	for _, c := range []struct {
		name, password, more string
		ok                   bool
	}{
		{"anna", "of the file", "", true}, {"anna", "Schlüssel 1", "", false}, {`b"e`, "Schlüssel 1", "", true}, {"zk", "secretword", "", true},
		{"zk", "Secretword", "", false}, {"carl", "Schlüssel 1", "", false}, {"nobody", "Schlüssel 1", "", false}, {"zk", "secretword", ",qop=auth-conf", false},
		{"zk", "secretword", `,authzid="anna"`, false}, {"zk", "secretword", `,realm="x"`, false}, {"", "", "", false},
	} {
		l := u.BeginDigestMD5(from, 0, others)
		request, who, err := l.Step(nil)
		if who != nil || err != nil {
			t.Fatalf("%v %v", who, err)
		}
		proof, who, err := l.Step([]byte(respondTo(string(request), c.name, c.password, c.more)))
		if (err == nil) != c.ok || (who != nil) != c.ok || c.ok && (who.Name != c.name || !strings.HasPrefix(string(proof), "rspauth=") || !u.Is(*who)) {
			t.Errorf("%q with %q%s: %v %v", c.name, c.password, c.more, who, err)
		}
		if err != nil && (!IsRefusal(err) || strings.Contains(err.Error(), c.password) && c.password != "" || strings.Contains(err.Error(), "nobody")) {
			t.Errorf("the log would say %v", err)
		}
		if _, _, err := l.Step(nil); !errors.Is(err, errUnexpectedMessage) {
			t.Errorf("one more message: %v", err)
		}
	}
	for range failuresMax {
		l := u.BeginDigestMD5(from, 0, nil)
		request, _, _ := l.Step(nil)
		_, _, _ = l.Step([]byte(respondTo(string(request), "anna", "guess", "")))
	}
	l := u.BeginDigestMD5(from, 0, others)
	request, _, _ := l.Step(nil)
	if _, _, err := l.Step([]byte(respondTo(string(request), "anna", "of the file", ""))); !errors.Is(err, errRateLimited) {
		t.Errorf("after %d wrong passwords: %v", failuresMax, err)
	}
	if l := u.BeginDigestMD5(from, 0, others); true {
		if _, _, err := l.Step([]byte("username=x")); !IsRefusal(err) {
			t.Errorf("an answer before the question: %v", err)
		}
	}
	if user, _ := u.Find("anna"); !user.ZooKeeper() || strings.Contains(user.config[DigestMD5], "Schl") {
		t.Errorf("%v", user.config)
	}
}
