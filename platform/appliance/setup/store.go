package setup

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509/pkix"
	"encoding/json"
	"errors"
	"path"

	"cairn/platform/appliance/claim"
	"cairn/platform/appliance/webserver"
	"cairn/platform/vfs"
)

// Files in Config.Dir, which is deleted when the setup ends.
const (
	CredentialsName = "credentials.json"
	planName        = "plan.json"
	backupName      = "backup"
)

// credentials identify an unclaimed machine.
type credentials struct {
	PEM  []byte `json:"pem"` // the certificate and its key
	Code string `json:"code"`
}

// plan is what the coordinator has yet to do.
type plan struct {
	ID       string   `json:"id"`
	Secret   string   `json:"secret"`
	Machines []string `json:"machines"` // the addresses of all selected machines
	Names    []string `json:"names"`
	Site     string   `json:"site"`
	MQTT     bool     `json:"mqtt"`
	Steps    []step   `json:"steps"`
	Done     int      `json:"done"` // the number of completed Steps
	Notes    []string `json:"notes"`
	// RestoreBegun means that a restore may have changed the cluster.
	RestoreBegun bool `json:"restore_begun"`

	// Encryption is the table [encryption], or "". Encrypting has the other machines that get it.
	Encryption string         `json:"encryption,omitempty"`
	Encrypting []claim.Target `json:"encrypting,omitempty"`

	// These are dropped after the last step.
	Pending      []claim.Target    `json:"pending"` // the machines that have not confirmed their settings
	Settings     string            `json:"settings"`
	Admin        string            `json:"admin"` // see claim.Request
	PasswordHash string            `json:"password_hash"`
	Password     string            `json:"password"` // from an older release, or without Deps.HashPassword
	Files        map[string][]byte `json:"files"`
}

// claim returns the request that gives a machine the plan's settings.
func (p *plan) claim() claim.Request {
	return claim.Request{ID: p.ID, Settings: p.Settings, Admin: p.Admin}
}

// store holds the setup's files.
type store struct {
	fs  vfs.FS
	dir string
}

func (s store) read(name string, value any) error {
	text, err := vfs.ReadFile(s.fs, path.Join(s.dir, name), 2*orderBytesMax)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, value)
}

func (s store) write(name string, value any) error {
	text, err := json.Marshal(value)
	if err = errors.Join(err, s.fs.MkdirAll(s.dir), s.fs.SyncDir(path.Dir(s.dir))); err != nil {
		return err
	}
	return vfs.WriteFile(s.fs, path.Join(s.dir, name), text)
}

// remove deletes a file, or with "" the whole directory.
func (s store) remove(name string) error { return vfs.RemoveAll(s.fs, path.Join(s.dir, name)) }

// credentials returns the machine's certificate and code. It replaces a missing or corrupt file.
func (s store) credentials() (certificate tls.Certificate, code string, err error) {
	var c credentials
	if s.read(CredentialsName, &c) == nil && c.Code != "" {
		if certificate, err = tls.X509KeyPair(c.PEM, c.PEM); err == nil {
			return certificate, c.Code, nil
		}
	}
	text := rand.Text()
	c.Code = text[:4] + "-" + text[4:8] + "-" + text[8:12]
	subject := func([]byte) pkix.Name { return pkix.Name{CommonName: "cairn setup"} }
	if c.PEM, err = webserver.NewCertificate(subject, sharedName+".local"); err != nil {
		return certificate, "", err
	}
	certificate, err = tls.X509KeyPair(c.PEM, c.PEM)
	return certificate, c.Code, errors.Join(err, s.write(CredentialsName, c))
}
