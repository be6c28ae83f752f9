package settings

import (
	"fmt"
	"slices"
	"strings"

	"cairn/engine/access/acl"
)

// authorizers are the classes of Kafka's that judge by ACLs, as files of its releases name them.
var authorizers = []string{
	"org.apache.kafka.metadata.authorizer.StandardAuthorizer", "kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer",
}

// authorizerOf reads by which rules clients are judged; nil: everybody may do everything.
func authorizerOf(values map[string]string) (*acl.Config, error) {
	class := strings.TrimSpace(values["authorizer.class.name"])
	if class == "" {
		for _, name := range []string{"super.users", "allow.everyone.if.no.acl.found"} {
			if values[name] != "" {
				return nil, fmt.Errorf("%s does nothing without authorizer.class.name = %q", name, authorizers[0])
			}
		}
		return nil, nil
	}
	if !slices.Contains(authorizers, class) {
		return nil, fmt.Errorf("authorizer.class.name: there is no %q; the one for ACLs is %s", class, authorizers[0])
	}
	c := &acl.Config{AllowIfNone: strings.EqualFold(strings.TrimSpace(values["allow.everyone.if.no.acl.found"]), "true")}
	for who := range strings.SplitSeq(values["super.users"], ";") { // names of certificates have commas
		if who = strings.TrimSpace(who); who == "" {
			continue
		}
		if kind, name, ok := strings.Cut(who, ":"); !ok || kind == "" || name == "" {
			return nil, fmt.Errorf("super.users: %q: want names such as User:anna, with semicolons between", who)
		}
		c.SuperUsers = append(c.SuperUsers, who)
	}
	return c, nil
}
