package setup

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"path"
	"time"

	"cairn/platform/appliance/claim"
	"cairn/platform/vfs"
)

// Files in Config.Dir, which is deleted when the setup ends.
const (
	credentialsName = "credentials.json"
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
	Site     string   `json:"site"`
	MQTT     bool     `json:"mqtt"`
	Steps    []step   `json:"steps"`
	Done     int      `json:"done"` // the number of completed Steps
	Notes    []string `json:"notes"`
	// RestoreBegun means that a restore may have changed the cluster.
	RestoreBegun bool `json:"restore_begun"`

	// These are dropped after the last step.
	Pending  []claim.Target    `json:"pending"` // the machines that have not confirmed their settings
	Settings string            `json:"settings"`
	Password string            `json:"password"`
	Files    map[string][]byte `json:"files"`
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
	if s.read(credentialsName, &c) == nil && c.Code != "" {
		if certificate, err = tls.X509KeyPair(c.PEM, c.PEM); err == nil {
			return certificate, c.Code, nil
		}
	}
	text := rand.Text()
	c.Code = text[:4] + "-" + text[4:8] + "-" + text[8:12]
	if c.PEM, err = newCertificate(); err != nil {
		return certificate, "", err
	}
	certificate, err = tls.X509KeyPair(c.PEM, c.PEM)
	return certificate, c.Code, errors.Join(err, s.write(credentialsName, c))
}

// newCertificate uses P-256, because browsers do not accept Ed25519. It is valid at any time, because
// the machine's clock may be wrong.
func newCertificate() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "cairn setup"}, DNSNames: []string{sharedName + ".local"},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	return append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...), err
}
