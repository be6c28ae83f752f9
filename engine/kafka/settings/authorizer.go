package settings

import (
	"fmt"
	"slices"
	"strings"

	"cairn/engine/auth/acl"
)

// authorizers lists the class names that Kafka releases have used for the ACL authorizer.
var authorizers = []string{
	"org.apache.kafka.metadata.authorizer.StandardAuthorizer", "kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer",
}

// authorizerOf returns the authorizer's configuration, or nil if ACLs are not enforced.
func authorizerOf(values map[string]string) (*acl.Config, error) {
	class := strings.TrimSpace(values["authorizer.class.name"])
	if class == "" {
		for _, name := range []string{"super.users", "allow.everyone.if.no.acl.found"} {
			if values[name] != "" {
				return nil, fmt.Errorf("%s has no effect without authorizer.class.name = %q: add that setting, or remove this one", name, authorizers[0])
			}
		}
		return nil, nil
	}
	if !slices.Contains(authorizers, class) {
		return nil, fmt.Errorf("authorizer.class.name: unknown class %q; use %s to enforce ACLs", class, authorizers[0])
	}
	c := &acl.Config{AllowIfNone: strings.EqualFold(strings.TrimSpace(values["allow.everyone.if.no.acl.found"]), "true")}
	// Principals are separated by semicolons, because certificate subjects contain commas.
	for who := range strings.SplitSeq(values["super.users"], ";") {
		if who = strings.TrimSpace(who); who == "" {
			continue
		}
		if kind, name, ok := strings.Cut(who, ":"); !ok || kind == "" || name == "" {
			return nil, fmt.Errorf("super.users: invalid principal %q: expected principals such as User:anna, separated by semicolons", who)
		}
		c.SuperUsers = append(c.SuperUsers, who)
	}
	return c, nil
}
