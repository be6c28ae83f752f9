package setup

import (
	"strings"
	"testing"

	"cairn/platform/appliance/claim"
	"cairn/platform/appliance/settings"
	"cairn/platform/vfs"
)

func TestKeptSettingsNeedTheJoinSecretAndTheCode(t *testing.T) {
	l := newLAN(t, 1, true)
	m, secret := l.machines[0], string(settings.NewRecoveryKey())
	kept := claim.JoinSettings(secret, nil) + "[admin]\nsetup = true\n"
	m.off()
	must(t, vfs.WriteFile(m.disk.Load(), settingsFile, []byte(kept)))
	l.uptime.Store(int64(2 * Window))
	m.boot()
	m.target.Fingerprint = m.fingerprint
	anna.want(m, "machine", nil, 200, `"kept":true`)
	bert.want(m, "commit", claim.Request{ID: idOf("bert"), Code: m.gate.code, Settings: kept}, 409, "kept its settings")

	o := l.order("anna")
	o.Secret = strings.ToUpper(secret)
	anna.want(m, "order", o, 409, "setup code")
	o.Machines[0].Code = m.gate.code
	guess := *o
	guess.Secret = string(settings.NewRecoveryKey())
	bert.want(m, "order", guess, 403, "not the machine's join secret")
	anna.want(m, "order", o, 200, "")
	m.off()
	m.boot()
	anna.await(m, `"ca":"CA"`)
	bert.want(m, "order", o, 409, "already claimed")
	if got := l.called("POST /api/v1/users"); !strings.Contains(got, "PASSWORD OF ANNA") || m.settings() != kept {
		t.Errorf("created %q, with the settings %q", got, m.settings())
	}
}

func TestNoFileHasThePassword(t *testing.T) {
	l := newLAN(t, 2, false)
	m, o := l.machines[0], l.order("anna")
	o.Restore = true // so that the plan stays unfinished
	anna.want(m, "order", o, 200, "")
	anna.await(m, "needs_backup")
	plan, err := vfs.ReadFile(m.disk.Load(), "/data/setup/"+planName, requestBytesMax)
	must(t, err)
	for _, text := range []string{string(plan), m.settings(), l.machines[1].settings()} {
		if strings.Contains(text, o.Password) || !strings.Contains(text, "PASSWORD OF ANNA") {
			t.Errorf("want only the hash in %s", text)
		}
	}
}

func TestProgramWithoutHashesSetsThePassword(t *testing.T) {
	l := newLAN(t, 1, false)
	m, o := l.machines[0], l.order("anna")
	m.off()
	m.noHashes = true
	m.boot()
	anna.want(m, "order", o, 200, "")
	anna.await(m, complete)
	if text := m.settings(); !strings.Contains(text, `password = "`+o.Password+`"`) {
		t.Errorf("the settings lack the password: %s", text)
	}
}
