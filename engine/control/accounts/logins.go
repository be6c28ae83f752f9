package accounts

import "cairn/engine/control/doctor"

// LoginFacts reports the logins that wait or fail to `cairn doctor`.
func (a *Accounts) LoginFacts() func(*doctor.Facts) {
	s := a.Logins.Status()
	return func(f *doctor.Facts) {
		f.Logins = doctor.Logins{Waiting: s.Waiting, WaitingMax: s.WaitingMax, LongestWait: s.LongestWait, Failures: doctor.LoginFailures(s.Failures)}
	}
}
