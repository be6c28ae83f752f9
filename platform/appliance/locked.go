package appliance

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"cairn/platform/appliance/claim"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/slot"
	"cairn/platform/appliance/unlock"
	"cairn/platform/appliance/vault"
	"cairn/platform/appliance/webserver"
	"cairn/platform/discovery"
)

const (
	lockedLeasesFile = "/run/cairn-leases"
	rescuePort       = 9600
	// The pause between two attempts grows with the time that the machine has been locked.
	unlockPauseMin = 250 * time.Millisecond
	unlockPauseMax = 3 * time.Second
	// lockedNotice is when the screen first says why the machine is locked. It then does every minute.
	lockedNotice = 10 * time.Second
	// lockedReport is when the card gets a report. It outlasts the start of a site after a power cut.
	lockedReport = 5 * time.Minute
)

// lockState is what a locked machine shows.
type lockState struct {
	began, nextNotice time.Time
	reported          bool
	fingerprint       string
	tpmFailure        error
	reasons           atomic.Pointer[[]string]
}

// awaitUnlock returns what has unlocked the vault. The wait ends otherwise only in a shutdown, or in the
// rollback of a version on trial.
func (c *encryption) awaitUnlock() (by string, _ error) {
	v, l := c.vault, &lockState{began: time.Now(), nextNotice: time.Now().Add(lockedNotice)}
	if l.tryTPM(v) {
		return "the TPM", nil
	}
	l.reasons.Store(&[]string{"it is asking its peers"})
	ctx, recovered := context.WithCancel(c.ending.ctx)
	defer recovered()
	c.connectLocked(ctx)
	closePage, err := c.serveLockedPage(l, recovered)
	if err != nil {
		return "", err
	}
	defer closePage()
	defer redirectBrowsers("https", fmt.Sprint(rescuePort), c.log)()
	for v.Locked() {
		c.expectProgress(stopMax)
		node, reasons := c.keys.client.Try(ctx)
		if node != 0 {
			return fmt.Sprint("node ", node), nil
		}
		if !v.Locked() {
			break
		}
		why := c.explainLock(l, reasons)
		if c.ending.ctx.Err() != nil || (c.versions.trial != nil && uptime() > slot.TrialMax) {
			return "", errors.New(why)
		}
		if time.Now().After(l.nextNotice) {
			if l.tryTPM(v) { // its driver may have been late
				return "the TPM", nil
			}
			c.showLock(l, why)
		}
		select {
		case <-ctx.Done():
		case <-time.After(min(unlockPauseMin+time.Since(l.began)/20, unlockPauseMax)):
		}
	}
	return "the recovery key", nil
}

func (l *lockState) tryTPM(v *vault.Vault) bool {
	if v.Record().TPM == nil {
		return false
	}
	l.tpmFailure = unsealWithTPM(v)
	return l.tpmFailure == nil
}

// connectLocked starts the network with the settings that are stored outside the encryption.
func (c *encryption) connectLocked(ctx context.Context) {
	c.waited = true
	stored := c.vault.Record().Network
	if stored.Settings.Check() != nil {
		stored.Settings = settings.Network{}
	}
	if len(stored.Leases) > 0 {
		_ = os.WriteFile(lockedLeasesFile, stored.Leases, 0o600) // or the machine depends on DHCP
	}
	c.startNetwork(stored.Settings, lockedLeasesFile, stored.Machine, nil, nil)
	c.serveKeys(c.vault)
	go func() {
		for ; ctx.Err() == nil; c.ending.wait(unlockPauseMax) {
			round, cancel := context.WithTimeout(ctx, unlockPauseMax)
			// Without multicast, the stored addresses remain.
			_ = new(discovery.Network).Browse(round, unlock.Service, func(s discovery.Service) {
				for _, at := range s.Addresses[:min(len(s.Addresses), vault.AddressesMax)] {
					c.keys.client.Hint(s.Instance, at)
				}
			})
			cancel()
		}
	}()
}

func (c *encryption) serveLockedPage(l *lockState, recovered func()) (stop func(), _ error) {
	identity := c.vault.Record().Identity
	certificate, err := tls.X509KeyPair(identity, identity)
	if err != nil { // the record is lost
		if identity, err = vault.NewIdentity(""); err == nil {
			certificate, err = tls.X509KeyPair(identity, identity)
		}
	}
	if err != nil {
		return nil, err
	}
	l.fingerprint = claim.Abbreviate(claim.Fingerprint(certificate.Certificate[0]))
	page := unlock.Page{
		Fingerprint: l.fingerprint, Name: c.hostName, Assets: c.program.Assets,
		Reasons: func() []string { return *l.reasons.Load() },
		Recover: func(key settings.RecoveryKey) error {
			err := c.vault.Recover(key)
			if err == nil {
				recovered()
			}
			return err
		},
	}
	server := &http.Server{
		Addr: fmt.Sprint(":", rescuePort), Handler: page.Handler(), ReadTimeout: time.Minute, WriteTimeout: time.Minute,
		TLSConfig: &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{certificate}},
	}
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), unlockPauseMax)
		defer cancel()
		_ = server.Shutdown(ctx) // lets the response leave; the process restarts anyway
	}, webserver.Start(server, "rescue connection", net.Listen, c.log)
}

// explainLock adds the machine's own reasons to those about its peers, and returns all in one line.
func (c *encryption) explainLock(l *lockState, reasons []string) string {
	if len(reasons) == 0 {
		reasons = append(reasons, "no other machine has a key for this one")
	}
	if len(discovery.OwnNetworks()) == 0 {
		reasons = append(reasons, "it has no IP address")
	}
	if l.tpmFailure != nil {
		reasons = append(reasons, l.tpmFailure.Error())
	}
	if c.boot.holding(settingsNames...) != nil {
		reasons = append(reasons, "the cairn.toml on its card is ignored, because it is invalid or lacks this machine's recovery key")
	}
	l.reasons.Store(&reasons)
	return "this machine is locked: " + strings.Join(reasons, "; ")
}

func (c *encryption) showLock(l *lockState, why string) {
	l.nextNotice = time.Now().Add(time.Minute)
	c.lights.show(broken)
	c.log.Warn(why)
	if own := discovery.OwnNetworks(); len(own) > 0 {
		page := netip.AddrPortFrom(own[0].Addr(), rescuePort)
		advice := "enter the recovery key at https://" + page.String()
		if len(c.vault.Record().Slots) > 0 {
			advice = "switch on another machine of its cluster, or " + advice
		}
		c.log.Warn(advice, "fingerprint", l.fingerprint)
	}
	if !l.reported && time.Since(l.began) > lockedReport {
		l.reported = true
		c.reportOnce(why)
	}
}
