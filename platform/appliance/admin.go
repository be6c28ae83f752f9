package appliance

import (
	"fmt"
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
		err := m.node.request("/users/create", map[string]any{
			"name": admin.Name, "password": admin.Password, "password_hash": admin.PasswordHash, "role": "admin", "zookeeper": true,
		}, nil)
		if err != nil {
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

// user is an entry in the node's response to /users.
type user struct {
	Name string `json:"name"`
	Role string `json:"role"`
}

func (l *local) hasAdmin() (bool, error) {
	var users []user
	err := l.request("/users", struct{}{}, &users)
	return slices.ContainsFunc(users, func(u user) bool { return u.Role == "admin" }), err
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
