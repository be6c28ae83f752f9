package settings

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/auth"
	"cairn/engine/auth/acl"
	"cairn/engine/auth/authority"
	"cairn/engine/auth/policy"
)

// Startup holds the settings that a broker is started with. They are validated by the same method,
// Resolve, at node startup, in `cairn start --check`, and when the settings for a machine image are
// checked.
type Startup struct {
	// Listen is the address from cairn's kafka-listen setting. ListenChosen is true if the operator
	// set kafka-listen explicitly. Otherwise Listen is only a default, and Kafka's listeners
	// setting takes precedence over it.
	Listen       string
	ListenChosen bool
	// ListenersImplied means that the setting listeners holds only Kafka's default.
	ListenersImplied bool
	// ListenersFromImage means that the variables of Kafka's container images define the listeners.
	ListenersFromImage bool
	// Secure makes the listener at the Listen address require TLS and SASL. It has no effect if
	// Settings defines listeners.
	Secure bool
	// AdvertisedHost and AdvertisedPort come from kafka-advertise. They are empty and 0 if it is
	// unset.
	AdvertisedHost string
	AdvertisedPort int32
	// Settings holds the operator's broker settings, keyed by Kafka's names.
	Settings map[string]string
	// NodeID is the broker's id, or 0 if it is not assigned yet.
	NodeID int32
	// Strict makes validation reject durability and security settings that cannot be honoured.
	// cairn's first release ignored such settings. Strict is false for a data directory created by
	// that release, so that the node still starts after an upgrade.
	Strict bool
}

// Resolved is a Startup that has passed validation.
type Resolved struct {
	// Settings holds the operator's settings, updated with the effective listeners and node id.
	Settings map[string]string
	// Listeners has at least one entry.
	Listeners []ServedListener
	// Authorizer is nil if ACLs are not enforced.
	Authorizer *acl.Config
	// Ignored lists the ignored settings.
	Ignored []IgnoredSetting
	// Warnings describes problems with the files that the settings name. Resolve reads no files and
	// leaves it empty; broker.Check fills it.
	Warnings []string
}

// ServedListener is a listener that the broker opens.
type ServedListener struct {
	Listener
	// Mechanisms lists the listener's SASL mechanisms. It is nil without SASL.
	Mechanisms []string
	// CertificateLogin means that a cluster user's certificate can replace SASL. It is set for the
	// listener of Startup.Secure, which is the node's only one.
	CertificateLogin bool
	// Declared means that Kafka's setting listeners has the listener's protocol and address.
	Declared bool
	// OwnTLS means that the listener is policy.OwnTLS, if it is declared.
	OwnTLS bool
}

// Port returns the listener's kind for the network rule.
func (l ServedListener) Port() policy.Port {
	port := policy.Port{Protocol: policy.Kafka}
	switch {
	case l.Declared && l.Open():
		port.Declared = policy.Plaintext
	case l.Declared && l.OwnTLS:
		port.Declared = policy.OwnTLS
	case l.Declared:
		port.Declared = policy.Protected
	}
	return port
}

// resolver holds the state of one call to Resolve.
type resolver struct {
	Startup
	ignored   []IgnoredSetting
	listeners []ServedListener
	// implicitSecure means that the only listener comes from Startup.Secure.
	implicitSecure bool
	// named means that the operator has named the listeners' protocols.
	named bool
}

// Resolve validates all settings that can be checked without reading a file, and derives the
// listeners and the authorizer. The error names all problems, and comes with the valid listeners.
func (s Startup) Resolve() (Resolved, error) {
	k := &resolver{Startup: s, named: s.Settings["listeners"] != "" && !s.ListenersImplied}
	number := strconv.Itoa(int(s.NodeID))
	var obsolete []IgnoredSetting
	k.Settings, obsolete = modernize(s.Settings)
	k.declareSecure()
	enforced := maps.Clone(k.Settings)
	if !s.Strict {
		delete(enforced, "listeners")
	}
	k.ignored = slices.DeleteFunc(append(IgnoredOf(enforced), obsolete...), func(u IgnoredSetting) bool {
		if u.Name == "process.roles" || u.Name == "controller.listener.names" {
			return true // they decide about the node's cluster, and about the listeners that it opens
		}
		return (u.Name == "node.id" || u.Name == "broker.id") && (s.NodeID == 0 || k.Settings[u.Name] == number)
	})
	var authorizer *acl.Config
	listeners, err := ListenersOf(k.Settings)
	var problems error
	if s.Strict {
		problems = k.refuse(err)
		if err == nil {
			problems = errors.Join(problems, k.listen(listeners))
		}
		authorizer, err = authorizerOf(k.Settings)
		problems = errors.Join(problems, err)
	} else {
		k.listenersWithoutEffect(listeners, err)
		if name := "authorizer.class.name"; k.Settings[name] != "" {
			k.ignored = append(k.ignored, IgnoredSetting{Name: name, Fatal: true, Why: notEnforced})
		}
	}
	k.completeSecure()
	if problems == nil { // or else the listeners may be incomplete
		k.showEffective(number)
	}
	if err := errors.Join(problems, k.check()); err != nil {
		return Resolved{Settings: k.Settings, Listeners: k.listeners}, err
	}
	return Resolved{Settings: k.Settings, Listeners: k.listeners, Authorizer: authorizer, Ignored: k.ignored}, nil
}

// check validates the settings' values, and removes the invalid listeners.
func (k *resolver) check() error {
	_, problems := LogDirsOf(k.Settings)
	if err := CheckStatic(k.Settings); err != nil {
		problems = errors.Join(problems, fmt.Errorf("kafka settings: %w", err))
	}
	k.listeners = slices.DeleteFunc(k.listeners, func(l ServedListener) bool {
		err := l.check(k.Settings)
		if err != nil {
			problems = errors.Join(problems, fmt.Errorf("listener %s: %w", l.Name, err))
		}
		return err != nil
	})
	return problems
}

// check validates the listener's settings for TLS and for access tokens.
func (l ServedListener) check(values map[string]string) error {
	if l.TLS() {
		configured, err := l.TLSOf(values)
		if err != nil {
			return err
		}
		if _, err := authority.ParseMapping(configured.Mapping); err != nil {
			return fmt.Errorf("ssl.principal.mapping.rules: %w", err)
		}
	}
	if !slices.Contains(l.Mechanisms, auth.OAuthBearer) {
		return nil
	}
	_, err := l.TokensOf(values)
	return err
}

// LogDirsOf returns the directories of log.dirs or log.dir, or nil if neither is set.
func LogDirsOf(values map[string]string) ([]string, error) {
	given := values["log.dirs"]
	if given == "" {
		given = values["log.dir"]
	}
	if given == "" {
		return nil, nil
	}
	var paths []string
	for _, p := range strings.Split(given, ",") {
		if p = strings.TrimSpace(p); p == "" {
			continue
		}
		p = path.Clean(p)
		if !path.IsAbs(p) {
			return nil, fmt.Errorf("log.dirs: %q is not an absolute path", p)
		}
		for _, other := range paths {
			if p == other || strings.HasPrefix(p+"/", other+"/") || strings.HasPrefix(other+"/", p+"/") {
				return nil, fmt.Errorf("log.dirs: %s and %s are the same directory or nested: log directories must not overlap", other, p)
			}
		}
		paths = append(paths, p)
	}
	return paths, nil
}

// BrokerName returns Kafka's spelling of a broker setting that is written in any letter case. An
// unknown name is returned unchanged.
func BrokerName(name string) string {
	if lower := strings.ToLower(name); strings.HasPrefix(lower, listenerPrefix) {
		return lower
	}
	for known := range brokerDefinitions {
		if strings.EqualFold(known, name) {
			return known
		}
	}
	return name
}
