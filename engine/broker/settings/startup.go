package settings

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/access"
	"cairn/engine/access/acl"
	"cairn/engine/access/authority"
)

// Startup is what a broker is started with. The start, `cairn start --check` and the checks of an
// image's settings all validate it with Resolve.
type Startup struct {
	// Listen is the address of kafka-listen. Unless ListenChosen says that the operator has set it,
	// the listeners among Settings take precedence.
	Listen       string
	ListenChosen bool
	// Secure makes clients use TLS and SASL at Listen, unless Settings name listeners.
	Secure bool
	// AdvertisedHost and AdvertisedPort are those of kafka-advertise, or empty and 0.
	AdvertisedHost string
	AdvertisedPort int32
	// Settings are the operator's broker settings, by Kafka's names.
	Settings map[string]string
	// NodeID is the broker's id, or 0 if it is not assigned yet.
	NodeID int32
	// Strict refuses settings about durability or security that cannot be honoured. It is false on
	// data of the first release, which ignored them: an upgrade must not keep a node from starting.
	Strict bool
}

// Resolved is a valid Startup.
type Resolved struct {
	// Settings are the operator's settings with the listeners and ids that are in effect.
	Settings map[string]string
	// Listeners has at least one entry.
	Listeners []ServedListener
	// Authorizer is nil if ACLs are not enforced.
	Authorizer *acl.Config
	// Unkept are the settings that have no effect.
	Unkept []Unkept
}

// ServedListener is a listener that the broker opens.
type ServedListener struct {
	Listener
	// Mechanisms are its SASL mechanisms, or nil without SASL.
	Mechanisms []string
}

// resolver holds the state of one Resolve.
type resolver struct {
	Startup
	unkept    []Unkept
	listeners []ServedListener
}

// Resolve validates everything that needs no file, and derives the listeners and the authorizer.
func (s Startup) Resolve() (Resolved, error) {
	k := &resolver{Startup: s}
	number := strconv.Itoa(int(s.NodeID))
	heeded := maps.Clone(k.Settings)
	if !s.Strict {
		delete(heeded, "listeners")
	}
	k.unkept = slices.DeleteFunc(UnkeptOf(heeded), func(u Unkept) bool {
		return (u.Name == "node.id" || u.Name == "broker.id") && (s.NodeID == 0 || k.Settings[u.Name] == number)
	})
	var authorizer *acl.Config
	listeners, err := ListenersOf(k.Settings)
	if s.Strict {
		if err := k.refuse(err); err != nil {
			return Resolved{}, err
		}
		if err := k.listen(listeners); err != nil {
			return Resolved{}, err
		}
		if authorizer, err = authorizerOf(k.Settings); err != nil {
			return Resolved{}, err
		}
	} else {
		k.listenersWithoutEffect(listeners, err)
		if name := "authorizer.class.name"; k.Settings[name] != "" {
			k.unkept = append(k.unkept, Unkept{Name: name, Grave: true, Why: notHeeded})
		}
	}
	k.tellTruth(number)
	if err := CheckStatic(k.Settings); err != nil {
		return Resolved{}, fmt.Errorf("kafka settings: %w", err)
	}
	if _, err := LogDirsOf(k.Settings); err != nil {
		return Resolved{}, err
	}
	for _, l := range k.listeners {
		if err := l.check(k.Settings); err != nil {
			return Resolved{}, fmt.Errorf("listener %s: %w", l.Name, err)
		}
	}
	return Resolved{Settings: k.Settings, Listeners: k.listeners, Authorizer: authorizer, Unkept: k.unkept}, nil
}

// check validates the listener's settings for TLS and for access tokens.
func (l ServedListener) check(values map[string]string) error {
	if l.TLS() {
		asked, err := l.TLSOf(values)
		if err != nil {
			return err
		}
		if _, err := authority.ParseMapping(asked.Mapping); err != nil {
			return fmt.Errorf("ssl.principal.mapping.rules: %w", err)
		}
	}
	if !slices.Contains(l.Mechanisms, access.OAuthBearer) {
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
		p = path.Clean(strings.TrimSpace(p))
		if !path.IsAbs(p) {
			return nil, fmt.Errorf("log.dirs: %q is not an absolute path", p)
		}
		for _, other := range paths {
			if p == other || strings.HasPrefix(p+"/", other+"/") || strings.HasPrefix(other+"/", p+"/") {
				return nil, fmt.Errorf("log.dirs: %s and %s are one, or one is in the other: give each log directory its own", other, p)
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
