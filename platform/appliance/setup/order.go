package setup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"cairn/platform/appliance/claim"
	"cairn/platform/appliance/firstboot"
	"cairn/platform/appliance/settings"
	"cairn/platform/identity"
)

const (
	// orderBytesMax leaves room for 4 MiB of files in base64.
	orderBytesMax = 6 << 20
	adminName     = "admin"
	siteLengthMax = 64
	linkPort      = "9601"
	mqttSettings  = "mqtt-listen = \":1883\"\n"
	// With secure, the other machines enable the policy even if the coordinator fails for good.
	adminSettings = "\n[admin]\nname = %q\n%s\nsecure = true\n"
)

// order is what the owner has entered on the page.
type order struct {
	Machines   []claim.Target    `json:"machines"` // includes the coordinator
	MQTT       bool              `json:"mqtt"`
	Encryption *encryptionChoice `json:"encryption"`
	// TimeMs is the browser's time in Unix milliseconds, or 0.
	TimeMs int64 `json:"time_ms"`
	// Names has the machines' host names, for the recovery file.
	Names []string `json:"names"`
	// Secret is the join secret of a machine that has kept its settings.
	Secret string `json:"secret"`
	// Join names an existing cluster. The fields after it describe a new one.
	Join     *existingCluster `json:"join"`
	Site     string           `json:"site"`
	Password string           `json:"password"`
	// Files has site.toml and the files that it refers to, by base name: a browser reveals no folders.
	Files map[string][]byte `json:"files"`
	// Restore means that the owner will upload a backup once the cluster runs.
	Restore bool `json:"restore"`
}

type existingCluster struct {
	Secret  string `json:"secret"`
	Address string `json:"address"` // may be empty where multicast works
}

// planFor validates an order. It changes nothing.
func (s *Server) planFor(ctx context.Context, o *order, id string) (p *plan, err error) {
	p = &plan{ID: id, MQTT: o.MQTT, Steps: []step{stepClaim, stepCluster}}
	for i, m := range o.Machines {
		at, err := s.deps.Peers.Resolve(m.Address)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(o.Machines[:i], func(t claim.Target) bool { return t.Fingerprint == m.Fingerprint }) {
			return nil, fmt.Errorf("the machine at %s is selected twice, or its disk is a copy of another", at)
		}
		if m.Fingerprint != s.fingerprint {
			p.Pending = append(p.Pending, m)
		}
		p.Machines = append(p.Machines, at.String())
	}
	for _, name := range o.Names[:min(len(o.Names), len(o.Machines))] {
		if settings.IsDomain(name) {
			p.Names = append(p.Names, name)
		}
	}
	if s.kept != nil {
		return p, s.planKept(p, o)
	}
	if o.MQTT {
		p.Settings = mqttSettings
	}
	if o.Join != nil {
		err = s.planJoin(ctx, p, o)
	} else {
		err = s.planCluster(p, o)
	}
	if err = errors.Join(err, p.encrypt(o.Encryption)); err != nil {
		return nil, err
	}
	return p, s.checkSettings(p.Settings + p.Admin)
}

// planJoin tries the secret first, because a wrong one would leave the machines waiting forever.
func (s *Server) planJoin(ctx context.Context, p *plan, o *order) error {
	if o.Restore || len(o.Files) > 0 || o.Site+o.Password != "" {
		return errors.New("machines that join a cluster take no site name, password, site file or backup")
	}
	secret, err := identity.ParseSecret(o.Join.Secret)
	if err != nil {
		return err
	}
	address, err := s.deps.Node.FindCluster(ctx, secret, strings.TrimSpace(o.Join.Address))
	if err != nil {
		return err
	}
	p.Secret = secret.Text()
	p.Settings += claim.JoinSettings(p.Secret, []string{address})
	return nil
}

func (s *Server) planCluster(p *plan, o *order) error {
	secret, err := identity.NewSecret(rand.Reader)
	if err = errors.Join(err, s.planContent(p, o)); err != nil {
		return err
	}
	p.Secret = secret.Text()
	p.Settings += p.joinSettings() + fmt.Sprintf("expect = %d\n", len(p.Machines))
	credential := fmt.Sprintf("password-hash = %q", p.PasswordHash)
	if p.PasswordHash == "" {
		credential = fmt.Sprintf("password = %q", p.Password)
	}
	p.Admin = fmt.Sprintf(adminSettings, adminName, credential)
	return nil
}

// planContent adds the steps that configure a new cluster.
func (s *Server) planContent(p *plan, o *order) error {
	p.Site, p.Files = strings.TrimSpace(o.Site), o.Files
	admin := settings.Settings{Admin: settings.Admin{Name: adminName, Password: o.Password}}
	err := errors.Join(checkSite(p.Site), admin.Check())
	if s.deps.HashPassword == nil {
		p.Password = o.Password
	} else if err == nil {
		p.PasswordHash, err = s.deps.HashPassword(adminName, o.Password)
	}
	if err != nil {
		return err
	}
	p.Steps = append(p.Steps, stepSecure)
	switch {
	case o.Restore && len(o.Files) > 0:
		return errors.New("choose a site file or a backup, not both")
	case o.Restore:
		p.Steps = append(p.Steps, stepRestore, stepPassword)
	case len(o.Files) > 0:
		p.Steps = append(p.Steps, stepSiteFile, stepPassword)
		_, err = s.deps.SiteFile(readFrom(o.Files))
	}
	p.Steps = append(p.Steps, stepName)
	return err
}

// joinSettings returns the settings with which a machine finds the selected ones, even without multicast.
func (p *plan) joinSettings() string {
	var peers []string
	for _, address := range p.Machines {
		peers = append(peers, net.JoinHostPort(address, linkPort))
	}
	return claim.JoinSettings(p.Secret, peers)
}

// checkSite rejects early what the cluster would reject after the claim.
func checkSite(name string) error {
	hidden := func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control) }
	if name == "" || utf8.RuneCountInString(name) > siteLengthMax || strings.ContainsFunc(name, hidden) {
		return fmt.Errorf("the site name must be one line of 1 to %d characters", siteLengthMax)
	}
	return nil
}

func (s *Server) checkSettings(text string) error {
	parsed, err := s.deps.Settings([]byte(text))
	if err == nil && parsed.Secret == "" {
		return errors.New("the settings have no join secret")
	}
	return err
}

// readFrom finds uploaded files as the boot partition would: in any case, and possibly with .txt.
func readFrom(files map[string][]byte) firstboot.ReadFile {
	usedFor := map[string]string{}
	return func(name string, bytesMax int64) ([]byte, error) {
		name = path.Clean(strings.ReplaceAll(name, `\`, "/"))
		for base, content := range files {
			if !strings.EqualFold(base, path.Base(name)) && !strings.EqualFold(base, path.Base(name)+".txt") {
				continue
			}
			if other := usedFor[base]; other != "" && other != name {
				return nil, fmt.Errorf("%s and %s have the same file name: rename one of them", other, name)
			}
			usedFor[base] = name
			return content[:min(int64(len(content)), bytesMax+1)], nil
		}
		return nil, fmt.Errorf("%s is not among the selected files: %w", name, fs.ErrNotExist)
	}
}
