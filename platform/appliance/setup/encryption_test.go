package setup

import (
	"testing"

	"cairn/platform/appliance/settings"
	"cairn/platform/vfs"
)

// format restarts a machine once it has handed a claim over. After a power cut, the claim is lost.
func (m *machine) format(cut bool) {
	t := m.lan.t
	until(t, "the claim is handed over", func() bool { return m.handed.Load() != nil })
	m.off()
	if _, err := m.deps.FS.Stat("/data/setup/" + planName); err == nil || m.settings() != "" {
		t.Error("the plain disk has secrets")
	}
	for name, content := range *m.handed.Swap(nil) {
		if !cut {
			must(t, vfs.WriteFile(m.deps.FS, name, content))
		}
	}
	m.boot()
}

func TestEncryptedSetup(t *testing.T) {
	l, key := newLAN(t, 2, false), string(settings.NewRecoveryKey())
	m, other, o := l.machines[0], l.machines[1], l.order("anna")
	anna.want(m, "recovery-key", nil, 200, `"recovery_key":"(\w{4}-){8}`)
	o.Encryption = &encryptionChoice{}
	anna.want(m, "order", o, 422, "missing or mistyped")
	o.Encryption.RecoveryKey = key
	o.Encryption.TPM = true
	anna.want(m, "order", o, 409, "TPM.*No machine was changed")
	o.Encryption.TPM = false
	anna.want(m, "order", o, 200, "")
	m.format(false)
	anna.await(m, `"done":1`)
	other.format(true)
	other.format(false)
	anna.await(m, "recovery-key = ..."+key[1:]+".*"+complete)
	l.wantOwner("anna")
}
