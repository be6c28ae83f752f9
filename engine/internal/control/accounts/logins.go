package accounts

import "cairn/engine/doctor"

// LoginFacts reports the logins that wait for the CPU to `cairn doctor`.
func (a *Accounts) LoginFacts() func(*doctor.Facts) {
	status := a.Logins.Status()
	return func(f *doctor.Facts) { f.Logins = doctor.Logins(status) }
}
