package appliance

import (
	"fmt"
	"net/url"
	"slices"

	"cairn/platform/appliance/setup"
)

// makeAdmin creates the admin that the settings name, unless the cluster already has an admin.
// Every machine that was given these settings calls it, even a machine that is added years later.
func (m *machine) makeAdmin() error {
	// If settings on trial have let the cluster form, the admin must log in to confirm them.
	onTrial := m.settingsStore.left() > 0
	admin := m.settingsStore.settings.Admin
	found, err := m.node.hasAdmin()
	if err != nil || (!found && admin.Setup) {
		return err
	}
	if !found {
		creation := setup.AdminRequest(admin.Password, admin.PasswordHash)
		creation["name"] = admin.Name
		if err := m.node.request("/api/v1/users", creation, nil); err != nil {
			return err // another machine was first, or the name or password is invalid
		}
		m.log.Info("created the first admin", "name", admin.Name)
	}
	if admin.Secure {
		if err := setup.Secure(m.ending.ctx, m.node.call); err != nil {
			return fmt.Errorf("enable the security policy: %w", err)
		}
	}
	if onTrial {
		return nil
	}
	return m.settingsStore.forgetAdmin()
}

func (l *local) hasAdmin() (bool, error) {
	type user struct {
		Role      string `json:"role"`
		Generated bool   `json:"generated"` // such an admin gives way to that of the settings
	}
	query := url.Values{"limit": {"1000"}}
	for {
		var page struct {
			Items []user `json:"items"`
			Next  string `json:"next"`
		}
		if err := l.request("/api/v1/users?"+query.Encode(), nil, &page); err != nil {
			return false, err
		}
		found := slices.Contains(page.Items, user{Role: "admin"})
		if found || page.Next == "" {
			return found, nil
		}
		query.Set("after", page.Next)
	}
}

// withoutPassword returns a cairn.toml as the machine stores it. Deleting the password later would
// leave it on the disk. During an update's trial it stays, because older releases reject the hash.
func (m *machine) withoutPassword(file []byte) ([]byte, error) {
	s, err := m.program.Settings(file)
	if err != nil || s.Admin.Password == "" || m.program.HashPassword == nil || m.versions.waits.Load() != nil {
		return file, err
	}
	hash, err := m.program.HashPassword(s.Admin.Name, s.Admin.Password)
	if err != nil {
		return nil, err
	}
	text, err := m.program.WithAdminHash(file, hash)
	return []byte(text), err
}
