package setup

import (
	"encoding/json"
	"net/http"
	"path"

	"cairn/platform/appliance/claim"
	"cairn/platform/appliance/settings"
	"cairn/platform/vfs"
)

// encryptionChoice has the fields of settings.Encryption.
type encryptionChoice struct {
	RecoveryKey string `json:"recovery_key"`
	TPM         bool   `json:"tpm"`
}

// proposeKey does not keep the key. It takes effect only if the owner sends it back in an order.
func proposeKey(*http.Request) (any, error) {
	return encryptionChoice{RecoveryKey: string(settings.NewRecoveryKey())}, nil
}

func (p *plan) encrypt(choice *encryptionChoice) error {
	if choice == nil {
		return nil
	}
	if p.Encryption = settings.Encryption(*choice).Table(); p.Encryption == "" {
		return settings.ErrRecoveryKey
	}
	p.Settings += p.Encryption
	p.Encrypting = append(p.Encrypting, p.Pending...)
	return nil
}

// handOver gives a claim to Deps.Encrypt, instead of storing it on the plain disk.
func (s *Server) handOver(text string, p *plan) (err error) {
	files, credentials := map[string][]byte{s.cfg.SettingsFile: []byte(text)}, path.Join(s.cfg.Dir, CredentialsName)
	if files[credentials], err = vfs.ReadFile(s.deps.FS, credentials, requestBytesMax); err == nil && p != nil {
		files[path.Join(s.cfg.Dir, planName)], err = json.Marshal(p)
	}
	if err != nil {
		return err
	}
	return s.deps.Encrypt(files)
}

// awaitCluster repeats the claims of machines that encrypt their disks. Such a machine confirms a claim
// before it is durable, and is unclaimed again after a power cut during the format.
func (s *Server) awaitCluster(p *plan, overdue bool) error {
	err := s.ready()
	if err == nil || len(p.Encrypting) == 0 {
		return err
	}
	if overdue {
		s.relocate(p.Encrypting)
	}
	for _, m := range p.Encrypting {
		_ = s.deps.Peers.Send(s.ctx, m, claim.PathCommit, p.claim()) // a claimed one refuses
	}
	return err
}
