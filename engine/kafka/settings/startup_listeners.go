package settings

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/auth"
)

// refuse returns an error that lists the durability and security settings that cannot be honoured,
// or nil if there is nothing to report. The argument is the error from parsing the listener
// settings; if it is not nil, it is included in the list.
func (k *resolver) refuse(listeners error) error {
	errs := []error{listeners}
	for _, u := range k.ignored {
		if u.Fatal {
			errs = append(errs, fmt.Errorf("%s: %s", u.Name, u.Why))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("these Kafka settings cannot be honoured; remove them if you do not need them: %w", err)
	}
	return nil
}

// listen determines the listeners to open and their advertised addresses, from Kafka's listener
// settings and from cairn's own kafka-listen and kafka-advertise.
func (k *resolver) listen(configured []Listener) error {
	declared := slices.Clone(configured)
	switch {
	case len(configured) > 0 && configured[0].Listen != "":
		if k.AdvertisedHost != "" && !k.implicitSecure && !slices.ContainsFunc(configured, Listener.Open) {
			k.add("kafka-advertise", "it applies only to a PLAINTEXT listener, and listeners has none: use advertised.listeners, as in "+
				configured[0].Name+"://"+net.JoinHostPort(k.AdvertisedHost, strconv.Itoa(int(k.AdvertisedPort))))
		}
	case k.Secure:
		const protocol = "SASL_SSL"
		l := Listener{Name: protocol, Protocol: protocol, Listen: k.Listen, AdvertisedHost: k.AdvertisedHost, AdvertisedPort: k.AdvertisedPort}
		if len(configured) > 0 && l.AdvertisedHost == "" {
			l.AdvertisedHost, l.AdvertisedPort = configured[0].AdvertisedHost, configured[0].AdvertisedPort
		}
		configured = []Listener{l}
	case len(configured) == 0:
		configured = []Listener{{Name: Plaintext, Protocol: Plaintext}}
	}
	i := slices.IndexFunc(configured, Listener.Open)
	if i < 0 && k.ListenChosen {
		return fmt.Errorf("kafka-listen = %q would open an unauthenticated listener, but listeners has no PLAINTEXT entry: "+
			"remove kafka-listen, or put both in listeners, as in PLAINTEXT://127.0.0.1:9092,%s://:9093", k.Listen, configured[0].Protocol)
	}
	if i >= 0 {
		k.listenOpen(&configured[i])
	}
	for _, l := range configured {
		same := func(own Listener) bool { return own.Name == l.Name && own.Listen == l.Listen }
		d := ServedListener{Listener: l, Declared: k.named && slices.ContainsFunc(declared, same)}
		d.OwnTLS = k.ListenersFromImage && l.hasOwnTLS(k.Settings)
		if l.Login() {
			var err error
			if d.Mechanisms, err = mechanismsOf(l.For(k.Settings)); err != nil {
				return err
			}
		}
		k.listeners = append(k.listeners, d)
	}
	return nil
}

// listenOpen applies kafka-listen and kafka-advertise to the PLAINTEXT listener l.
func (k *resolver) listenOpen(l *Listener) {
	switch {
	case l.Listen == "":
		l.Listen = k.Listen
	case k.ListenChosen && l.Listen != k.Listen:
		k.add("listeners", "kafka-listen is also set and takes precedence")
		l.Listen = k.Listen
	}
	if k.AdvertisedHost != "" {
		if l.AdvertisedHost != "" && (k.AdvertisedHost != l.AdvertisedHost || k.AdvertisedPort != l.AdvertisedPort) {
			k.add("advertised.listeners", "kafka-advertise is also set and takes precedence")
		}
		l.AdvertisedHost, l.AdvertisedPort = k.AdvertisedHost, k.AdvertisedPort
	}
}

// mechanismsOf returns the enabled SASL mechanisms. PLAIN is not enabled by default, because it
// sends the password itself.
func mechanismsOf(values map[string]string) ([]string, error) {
	const name = "sasl.enabled.mechanisms"
	text, ok := values[name]
	if !ok {
		return auth.Stored, nil
	}
	list := strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' })
	served := append(slices.Clone(auth.Mechanisms), auth.OAuthBearer)
	for _, m := range list {
		if m == "GSSAPI" {
			return nil, fmt.Errorf("%s: GSSAPI (Kerberos) is not supported; the supported mechanisms are %s", name, strings.Join(served, ", "))
		}
		if !slices.Contains(served, m) {
			return nil, fmt.Errorf("%s: %q is not supported; the supported mechanisms are %s", name, m, strings.Join(served, ", "))
		}
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("%s is empty, so no client could authenticate; the supported mechanisms are %s", name, strings.Join(served, ", "))
	}
	return list, nil
}

// showEffective replaces the listener, security and node id settings with the values that are
// really in effect. Kafka's tools read these settings through DescribeConfigs, to learn which
// clients may connect and at which addresses.
func (k *resolver) showEffective(number string) {
	k.Settings = maps.Clone(k.Settings)
	if k.Settings == nil {
		k.Settings = map[string]string{}
	}
	for _, u := range k.ignored {
		if u.Fatal {
			delete(k.Settings, u.Name)
		}
	}
	k.Settings["broker.id"], k.Settings["node.id"], k.Settings["process.roles"] = number, number, "broker,controller"
	var listeners, advertised, protocols []string
	for _, l := range k.listeners {
		listeners = append(listeners, l.Name+"://"+l.Listen)
		if l.AdvertisedHost != "" {
			advertised = append(advertised, l.Name+"://"+net.JoinHostPort(l.AdvertisedHost, strconv.Itoa(int(l.AdvertisedPort))))
		}
		if l.Name != l.Protocol {
			protocols = append(protocols, l.Name+":"+l.Protocol)
		}
		if l.Mechanisms != nil && k.Settings["sasl.enabled.mechanisms"] == "" {
			k.Settings["sasl.enabled.mechanisms"] = strings.Join(l.Mechanisms, ",")
		}
	}
	for name, list := range map[string][]string{
		"listeners": listeners, "advertised.listeners": advertised, "listener.security.protocol.map": protocols,
	} {
		if k.Settings[name] = strings.Join(list, ","); len(list) == 0 {
			delete(k.Settings, name)
		}
	}
}

func (k *resolver) add(name, why string) {
	k.ignored = append(k.ignored, IgnoredSetting{Name: name, Why: why})
}

const notEnforced = "the setting is ignored, because this data directory does not enforce security settings by default, so any client that reaches the node can read and write: set heed-settings = true to enforce it"

// listenersWithoutEffect handles a data directory that was created by a cairn release that ignored
// Kafka's listener settings. To keep the node's behaviour, it selects only the default listener. It
// reports the listener settings as ignored where they differ from that listener.
func (k *resolver) listenersWithoutEffect(configured []Listener, err error) {
	const older = "the setting is ignored, because this data directory does not enforce it by default: set "
	_ = k.listen(nil) // the default listener cannot fail validation
	invalid := (*Invalid)(nil)
	if errors.As(err, &invalid) {
		k.ignored = append(k.ignored, IgnoredSetting{Name: invalid.Name, Why: invalid.Reason, Fatal: true})
		return
	}
	for _, l := range configured {
		if !l.Open() {
			k.ignored = append(k.ignored, IgnoredSetting{Name: "listeners", Fatal: true, Why: notEnforced})
			return
		}
		if l.Listen != "" && l.Listen != k.Listen {
			k.add("listeners", older+"kafka-listen = "+strconv.Quote(l.Listen))
		}
		if l.AdvertisedHost != "" && (l.AdvertisedHost != k.AdvertisedHost || l.AdvertisedPort != k.AdvertisedPort) {
			k.add("advertised.listeners", older+"kafka-advertise = "+strconv.Quote(fmt.Sprintf("%s:%d", l.AdvertisedHost, l.AdvertisedPort)))
		}
	}
}
