package machine

import (
	"crypto/x509"
	"testing"

	"cairn/platform/appliance/claim"
	"cairn/platform/appliance/settings"
)

func TestTheKeyGoesOnlyToAConfirmedMachine(t *testing.T) {
	const key settings.RecoveryKey = "the key"
	shown := &x509.Certificate{Raw: []byte("certificate"), RawSubjectPublicKeyInfo: []byte("public key")}
	shown.Subject.SerialNumber = key.Endorse(shown.RawSubjectPublicKeyInfo)
	actual, other := claim.Fingerprint(shown.Raw), claim.Fingerprint(nil)
	for _, c := range []struct {
		key         settings.RecoveryKey
		fingerprint string
		yes         bool
		want        error
	}{
		{key: key, want: unconfirmedError{actual}},
		{key: key, yes: true},
		{key: key, fingerprint: actual[:fingerprintDigitsMin]},
		{key: key, fingerprint: other, yes: true, want: errOtherMachine},
		{key: "another key", yes: true, want: errOtherKey},
		{key: "another key", fingerprint: actual},
	} {
		if err := checkIdentity(shown, c.key, c.fingerprint, c.yes); err != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
