package settings

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/access"
)

// refuse is the error for what is about durability or security and cannot be honoured.
func (k *resolver) refuse(listeners error) error {
	errs := []error{listeners}
	for _, u := range k.unkept {
		if u.Grave {
			errs = append(errs, fmt.Errorf("%s: %s", u.Name, u.Why))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("settings of [kafka] that cannot be honoured; take them away if you can do without: %w", err)
	}
	return nil
}

// listen takes where to listen and what to tell clients, unless cairn's own settings say so.
func (k *resolver) listen(asked []Listener) error {
	switch {
	case len(asked) > 0 && asked[0].Listen != "":
	case k.Secure:
		const protocol = "SASL_SSL"
		l := Listener{Name: protocol, Protocol: protocol, Listen: k.Listen, AdvertisedHost: k.AdvertisedHost, AdvertisedPort: k.AdvertisedPort}
		if len(asked) > 0 && l.AdvertisedHost == "" {
			l.AdvertisedHost, l.AdvertisedPort = asked[0].AdvertisedHost, asked[0].AdvertisedPort
		}
		asked = []Listener{l}
	case len(asked) == 0:
		asked = []Listener{{Name: Plaintext, Protocol: Plaintext}}
	}
	i := slices.IndexFunc(asked, Listener.Open)
	if i < 0 && k.ListenChosen {
		return fmt.Errorf("kafka-listen = %q would open a listener without a login, and listeners names none: "+
			"take kafka-listen away, or name both in listeners, as in PLAINTEXT://127.0.0.1:9092,%s://:9093", k.Listen, asked[0].Protocol)
	}
	if i >= 0 {
		k.listenOpen(&asked[i])
	}
	for _, l := range asked {
		d := ServedListener{Listener: l}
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

// listenOpen joins what cairn's own settings and Kafka's say of the listener for whoever connects.
func (k *resolver) listenOpen(l *Listener) {
	switch {
	case l.Listen == "":
		l.Listen = k.Listen
	case k.ListenChosen && l.Listen != k.Listen:
		k.add("listeners", "kafka-listen is given too, and wins")
		l.Listen = k.Listen
	}
	if k.AdvertisedHost != "" {
		if l.AdvertisedHost != "" && (k.AdvertisedHost != l.AdvertisedHost || k.AdvertisedPort != l.AdvertisedPort) {
			k.add("advertised.listeners", "kafka-advertise is given too, and wins")
		}
		l.AdvertisedHost, l.AdvertisedPort = k.AdvertisedHost, k.AdvertisedPort
	}
}

// mechanismsOf is how clients log in. PLAIN must be asked for: it sends the password.
func mechanismsOf(values map[string]string) ([]string, error) {
	const name = "sasl.enabled.mechanisms"
	text, ok := values[name]
	if !ok {
		return access.Stored, nil
	}
	list := strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' })
	served := append(slices.Clone(access.Mechanisms), access.OAuthBearer)
	for _, m := range list {
		if m == "GSSAPI" {
			return nil, fmt.Errorf("%s: GSSAPI is Kerberos, which cairn does not have; there are %s", name, strings.Join(served, ", "))
		}
		if !slices.Contains(served, m) {
			return nil, fmt.Errorf("%s: %q is not served; there are %s", name, m, strings.Join(served, ", "))
		}
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("%s is empty, so that nobody could log in; there are %s", name, strings.Join(served, ", "))
	}
	return list, nil
}

// tellTruth makes the settings show what is, because Kafka's tools conclude from them who may
// connect, and where.
func (k *resolver) tellTruth(number string) {
	k.Settings = maps.Clone(k.Settings)
	if k.Settings == nil {
		k.Settings = map[string]string{}
	}
	for _, u := range k.unkept {
		if u.Grave {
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
	k.unkept = append(k.unkept, Unkept{Name: name, Why: why})
}

const notHeeded = "an older cairn made this data directory and did not heed it, so that whoever reaches the node may read and write: say heed-settings = true"

// listenersWithoutEffect names those of the settings that ask for something else than what the node
// does anyway.
func (k *resolver) listenersWithoutEffect(asked []Listener, err error) {
	const older = "an older cairn made this data directory and did not heed it, so that it is not heeded now: say "
	_ = k.listen(nil) // there is nothing to refuse
	invalid := (*Invalid)(nil)
	if errors.As(err, &invalid) {
		k.unkept = append(k.unkept, Unkept{Name: invalid.Name, Why: invalid.Reason, Grave: true})
		return
	}
	for _, l := range asked {
		if !l.Open() {
			k.unkept = append(k.unkept, Unkept{Name: "listeners", Grave: true, Why: notHeeded})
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
