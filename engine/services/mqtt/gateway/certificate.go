package gateway

import (
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"cairn/engine/control/builddate"
	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/service"
	"cairn/platform/keystore"
)

const (
	// The certificate in mqtt-certificate, or one in its chain, expires within 30 days. It is bad once
	// it has expired. Grade: note or bad.
	codeCertificateExpiring doctor.Code = "mqtt-certificate-expiring"
	// The files of mqtt-certificate and mqtt-key have a problem. It is bad if no client can connect
	// with them, and a note if an entry is skipped or the previous content stays in use.
	// Grade: note or bad.
	codeCertificateInvalid doctor.Code = "mqtt-certificate-invalid"
)

const (
	// reloadInterval is how often the files are checked. A new certificate applies to new connections.
	reloadInterval = 5 * time.Second
	expiryWarning  = 30 * 24 * time.Hour
)

// Check implements service.Check.
func Check(cfg *service.Config, _ bool, _ offer.Set) (warnings []string, _ error) {
	keys, err := openKeys(&cfg.MQTT)
	for _, f := range certificateFindings(keys, time.Now()) {
		warnings = append(warnings, f.Text)
	}
	return warnings, err
}

// openKeys returns nil if the listeners present only the node's certificate.
func openKeys(cfg *service.MQTT) (*keystore.Keys, error) {
	if cfg.Certificate == "" || len(cfg.Listen) == 0 {
		return nil, nil
	}
	keys, err := keystore.Open(keystore.Source{Path: cfg.Certificate, KeyPath: cfg.Key}, keystore.Source{})
	switch {
	case errors.Is(err, keystore.ErrNoPassword):
		return nil, fmt.Errorf("mqtt-certificate and mqtt-key: %w; remove the key's password with `openssl pkey`", err)
	case err != nil:
		return nil, fmt.Errorf("mqtt-certificate and mqtt-key: %w", err)
	}
	return keys, nil
}

// followKeys reloads the operator's certificate until the node stops.
func (g *gateway) followKeys() {
	if g.keys == nil {
		return
	}
	go g.keys.Follow(g.env.Host.Context(), reloadInterval, func(changed bool, err error) {
		if changed {
			g.env.Observer.Log.Info("reloaded the certificate for MQTT clients")
		}
		if err != nil {
			g.env.Observer.Log.Error("cannot reload the certificate for MQTT clients; the previous one stays in use", "error", err)
		}
	})
}

func certificateFindings(keys *keystore.Keys, now time.Time) (all []doctor.Finding) {
	if keys == nil {
		return nil
	}
	if err := keys.CheckServer(&tls.Config{MinVersion: tls.VersionTLS12}); err != nil {
		all = append(all, doctor.Finding{Grade: doctor.Bad, Code: codeCertificateInvalid, Text: "MQTT clients cannot connect with TLS: " + err.Error()})
	}
	for _, text := range keys.Warnings() {
		all = append(all, doctor.Finding{Grade: doctor.Note, Code: codeCertificateInvalid, Text: "the certificate for MQTT clients: " + text})
	}
	const expiry = "the certificate for MQTT clients %s on %s: replace the files of mqtt-certificate and mqtt-key, which needs no restart"
	ends := keys.Ends()
	switch day := ends.UTC().Format(time.DateOnly); {
	case !builddate.Plausible(now) || ends.Sub(now) > expiryWarning:
	case ends.After(now):
		all = append(all, doctor.Finding{Grade: doctor.Note, Code: codeCertificateExpiring, Text: fmt.Sprintf(expiry, "expires", day)})
	default:
		all = append(all, doctor.Finding{Grade: doctor.Bad, Code: codeCertificateExpiring, Text: fmt.Sprintf(expiry, "expired", day)})
	}
	return all
}
