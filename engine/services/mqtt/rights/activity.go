package rights

import (
	"cmp"

	"cairn/engine/auth"
	"cairn/engine/auth/acl"
	"cairn/engine/auth/activity"
)

// recordActivity records the first recordedMax decisions under each version of the ACLs, and then a
// sample, because the hub decides for each message and subscriber.
func (c *Client) recordActivity(o acl.Operation, name string, allowed bool) {
	const recordedMax, sampling = 256, 61
	c.decisions++
	if c.id.Service != "" && (c.decisions <= recordedMax || c.decisions%sampling == 0) {
		auth.ActivityOf(c.authorizer.deps.Users).Record(activity.Key{User: cmp.Or(c.id.User, anonymous), Action: actionOf(o), Name: name}, "", allowed)
	}
}

// setActivityChecks lets the activity log repeat a decision with the current ACLs and roles.
func (a *Authorizer) setActivityChecks() {
	for _, o := range []acl.Operation{acl.Read, acl.Write} {
		auth.ActivityOf(a.deps.Users).SetCheck(actionOf(o), func(e activity.Entry) bool {
			if e.User == anonymous {
				e.User = ""
			}
			// The log does not say where a client was. Under the network rule, it had a user.
			return a.ForAnyClient(e.User, e.User != "").may(o, e.Example)
		})
	}
}

func actionOf(o acl.Operation) string {
	if o == acl.Write {
		return "write to MQTT topic"
	}
	return "read MQTT topic"
}
