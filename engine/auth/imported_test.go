package auth

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"
)

// Written by mosquitto_passwd 2.0.11.
const (
	hashOf1234 = "$7$101$k+KkrlOZivGpgE3F$l19L5N9lLd500FJ5yGCKOskAXoJ0+/dfX6UZBrtKSS1chL0i5hwss27azyTx2ODVPd1Hs4eOnEYsA84+vQtxtA=="
	hashOfPass = "$6$b7lO2on2x0aFnfhC$SExBPBV45k40raE4TPe9VR+jcQrsJEdaC8FSb5c+VUiHUWhihidg3hiGjcgpMk1CC5uHEllMnRi/fiHHU1UNRg=="
)

func importUser(t *testing.T, name, hash string) (users *Users, mqtt, other func(password string) error) {
	t.Helper()
	users = New(new(Memory))
	h, err := ParseMosquittoHash(hash)
	if err == nil {
		err = users.Import(t.Context(), name, h)
	}
	if err != nil {
		t.Fatal(err)
	}
	var now time.Duration
	clock := func() time.Duration { now += time.Minute; return now }
	login := func(p *Passwords) func(string) error {
		return func(password string) error {
			_, err := p.Check(netip.Addr{}, name, password)
			return err
		}
	}
	return users, login(NewMQTTPasswords(users, clock)), login(NewPasswords(users, clock))
}

func TestImportedPasswordsAreValidOnlyForMQTT(t *testing.T) {
	for password, hash := range map[string]string{"1234": hashOf1234, "pä ss": hashOfPass} {
		users, mqtt, other := importUser(t, "pump", hash)
		if err := errors.Join(mqtt(password), mqtt(password+"\x00")); err != nil {
			t.Errorf("%q: %v", password, err)
		}
		h, _ := ParseMosquittoHash(hash)
		if mqtt(password+"x") == nil || mqtt("") == nil || mqtt(string(h.digest)) == nil || other(password) == nil {
			t.Errorf("%q: a wrong password or protocol is accepted", password)
		}
		for _, mechanism := range Mechanisms {
			if _, who, _ := attempt(t, users, mechanism, "pump", password); who != nil {
				t.Errorf("%s accepts the imported password", mechanism)
			}
		}
		// An earlier release knows only the SCRAM credentials.
		user, _ := users.Find("pump")
		if len(user.Mechanisms()) > 0 || strings.Contains(user.config[importedKey], hash[len(hash)-40:]) {
			t.Errorf("the stored user is %v", user.config)
		}
	}
}

func TestOnlyANewPasswordLiftsTheRestriction(t *testing.T) {
	users, mqtt, other := importUser(t, "pump", hashOf1234)
	_, certificate := users.NewCertificates(t.Context(), "pump", false)
	role := users.Alter(t.Context(), "pump", func(u User) (User, error) { return u.WithRole(Admin), nil })
	if certificate != ErrMQTTOnly || role != ErrMQTTOnly {
		t.Errorf("a certificate: %v; a role: %v", certificate, role)
	}
	h, _ := ParseMosquittoHash(hashOfPass)
	if err := users.Import(t.Context(), "pump", h); err != ErrExists || mqtt("1234") != nil {
		t.Errorf("a second import: %v", err)
	}
	if err := errors.Join(users.SetPassword(t.Context(), "pump", "long enough"), mqtt("long enough"), other("long enough")); err != nil || mqtt("1234") == nil {
		t.Errorf("after a new password: %v, or the old one is valid", err)
	}
}

func TestKafkasToolsReplaceAnImportedPassword(t *testing.T) {
	c, _ := FromPassword(ScramSHA512, "long enough")
	for name, change := range map[string]func(User) User{
		"this release":       func(u User) User { return u.WithSalted(ScramSHA512, c, time.Now()) },
		"an earlier release": func(u User) User { return u.with(ScramSHA512, c.text()) },
	} {
		users, mqtt, _ := importUser(t, "pump", hashOf1234)
		old, entry, _ := users.find("pump")
		data, _ := change(old).marshal()
		if err := errors.Join(users.tree.Put(t.Context(), "pump", data, &entry), mqtt("long enough")); err != nil || mqtt("1234") == nil {
			t.Errorf("%s: %v, or the old password is valid", name, err)
		}
		if user, _ := users.Find("pump"); user.Without(ScramSHA512).Exists() {
			t.Errorf("%s: deleting the credential revives the old password", name)
		}
	}
}

func FuzzParseMosquittoHash(f *testing.F) {
	for _, seed := range []string{hashOf1234, hashOfPass, hashOf1234[:50], "secret", "$7$0$$", "$argon2id$v=19$m=1$a$b"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		h, err := ParseMosquittoHash(text)
		if err != nil {
			return
		}
		again, err := parseMosquittoParameters(h.Parameters())
		if err != nil || again.iterations != h.iterations || string(again.salt) != string(h.salt) || len(h.digest) != 64 {
			t.Errorf("%q has the parameters %q: %v", text, h.Parameters(), err)
		}
	})
}
