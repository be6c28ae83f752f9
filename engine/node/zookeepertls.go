package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"time"

	"cairn/engine/access/authority"
	"cairn/engine/broker/settings"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/zkserver"
	"cairn/engine/ensemble/zkserver/zoocfg"
	"cairn/platform/door"
	"cairn/platform/keystore"
)

// secureDesk is a node as the one that lets ZooKeeper's clients speak TLS.
type secureDesk struct{ *Node }

// keysEvery is how often the files of keys are looked at. A new certificate counts for connections
// that are made from then on.
const keysEvery = 10 * time.Second

// security is what a zoo.cfg says of it; without one, clients speak TLS or not, as they like. An older
// build took such keys and did nothing, and has clients that know nothing of a login: on its data
// directories all stays open, and is named.
func (n secureDesk) security() (s zoocfg.Security, address string) {
	switch {
	case n.cfg.ZooKeeper == nil:
	case n.cfg.ZooKeeper.File == nil:
		s.TLS = zoocfg.TLS{Unified: true, Clients: tls.RequestClientCert}
	case n.id.Strict:
		return n.cfg.ZooKeeper.File.Security, n.cfg.ZooKeeper.File.SecureClientAddress
	}
	return s, ""
}

// unified tells whether clients may speak TLS at the port that is for all. Then they have a place there
// once they have begun to speak.
func (n secureDesk) unified() bool { s, _ := n.security(); return s.TLS.Unified }

// asksLogin tells whether clients must prove who they are before they are served. Addresses and digests
// prove nobody.
func (n secureDesk) asksLogin() bool {
	schemes := n.zkserverConfig().EnforceAuthSchemes
	return len(schemes) > 0 && !slices.ContainsFunc(schemes, func(s string) bool { return s != jute.SchemeSASL && s != jute.SchemeX509 })
}

// withoutEffect names the keys that an older build's data directory keeps from working.
func (n secureDesk) withoutEffect() (list []settings.Unkept) {
	f := n.cfg.ZooKeeper.File
	if n.id.Strict {
		return nil
	}
	required := "sessionRequireClientSASLAuth"
	if f.Properties.String("zookeeper.requireClientAuthScheme", "") != "" {
		required = "requireClientAuthScheme"
	}
	for name, set := range map[string]bool{
		"secureClientPort": f.SecureClientAddress != "", "client.portUnification": f.Security.TLS.Unified,
		required: f.Security.Required, "authProvider.*": f.Security.SASL || f.Security.X509,
	} {
		if set {
			list = append(list, settings.Unkept{Name: name, Grave: true, Why: "the data are the first release's, which did not heed it: start with --heed-settings"})
		}
	}
	return list
}

// openDoor listens where a zoo.cfg has a port for TLS alone.
func (n secureDesk) openDoor(listen func(network, address string) (net.Listener, error), places *door.Places) error {
	_, address := n.security()
	if address == "" {
		return nil
	}
	n.secureDoor = zkserver.NewSecureDoor(door.Config{Address: address, Listen: listen, Places: places}, n.zkserverConfig().Limits, n.deps.Observer,
		func() *zkserver.Server { return n.zookeeper })
	n.closes("door for ZooKeeper's clients with TLS", n.secureDoor.Close)
	return n.openEarly(n.secureDoor)
}

// openKeys says how ZooKeeper's clients speak TLS; nil: they do not. Without a key store the node
// shows the certificate that the cluster's authority gave it. That authority vouches for users beside
// those of the trust store.
func (n secureDesk) openKeys() (*authority.Policy, error) {
	s, address := n.security()
	t := &s.TLS
	if address == "" && !t.Unified {
		return nil, nil
	}
	keys, err := openStores(t)
	if err != nil {
		return nil, err
	}
	subjects, err := authority.ParseMapping("DEFAULT")
	if err != nil {
		return nil, err
	}
	p := &authority.Policy{
		Own: n.certifier.own, Authority: n.certifier.authority, Users: n.users, Mapping: subjects, Clients: t.Clients,
		GoodClock: func() bool { return n.keptClock(n.deps.Clock.Now()) }, Now: func() time.Time { return n.deps.Clock.Now().Wall },
		VersionMin: t.VersionMin, VersionMax: t.VersionMax, Suites: t.Suites,
	}
	if t.Key.Path != "" {
		p.Own = keys.Certificate
	} else if n.cfg.ZooKeeper.File != nil { // otherwise the first client who speaks TLS wants it
		n.certifier.want()
	}
	if t.Trust.Path != "" {
		p.Trusted = keys.Pool
	}
	if t.Key.Path == "" && t.Trust.Path == "" {
		return p, nil
	}
	n.storedKeys = keys
	ctx, cancel := context.WithCancel(context.Background())
	go keys.Follow(ctx, keysEvery, n.tellKeys)
	n.closes("keys of ZooKeeper's clients", func() error { cancel(); return nil })
	return p, nil
}

// check reads the key stores that openKeys would use, and validates the server's configuration.
func (n secureDesk) check() error {
	if s, address := n.security(); address != "" || s.TLS.Unified {
		if _, err := openStores(&s.TLS); err != nil {
			return err
		}
	}
	return n.zkserverConfig().Check()
}

func openStores(t *zoocfg.TLS) (*keystore.Keys, error) {
	keys, err := keystore.Open(storeFrom(t.Key), storeFrom(t.Trust))
	if err != nil {
		return nil, fmt.Errorf("ssl.keyStore and ssl.trustStore: %w", err)
	}
	return keys, nil
}

func (n secureDesk) tellKeys(changed bool, err error) {
	log := n.deps.Observer.Log
	if changed {
		log.Info("new keys for ZooKeeper's clients")
	}
	if err != nil {
		log.Error("keys for ZooKeeper's clients stay as they were", "error", err)
	}
}

func storeFrom(s zoocfg.Store) keystore.Source {
	return keystore.Source{Path: s.Path, Type: s.Type, Password: s.Password, PasswordPath: s.PasswordPath}
}
