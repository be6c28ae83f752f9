package auth

import "cairn/engine/auth/activity"

// ActivityOf returns this node's log of what the users do. The servers add their ACL decisions.
func ActivityOf(u *Users) *activity.Log { return &u.activity }

// settle is loginLimiter.settle, and records the result for a user of the cluster.
func (u *Users) settle(a loginAttempt, result error) error {
	if user, exists := u.Find(a.name); exists {
		u.activity.Record(activity.Key{User: a.name, Action: activity.Login}, user.PasswordID(), result == nil)
	}
	return u.limiter.settle(a, result)
}
