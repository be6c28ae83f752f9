// Package settings defines and validates the appliance's settings. The appliance has no shell, so
// all settings are in one file, cairn.toml, which package configs parses.
//
// The package does no I/O and builds on every operating system, so that cairn-image can validate
// the file before it writes an SD card.
package settings

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"cairn/platform/identity"
)

// Settings holds all settings of an appliance.
type Settings struct {
	// Secret is the cluster's join secret. Without it the machine runs standalone.
	Secret string
	// Admin is created once the cluster is serving, unless the cluster already has an admin.
	Admin Admin
	// Network configures the network interfaces.
	Network Network
	// Disks names the disks to which the machine moves its system and its data.
	Disks Disks
	// Kernel holds options for drivers.
	Kernel Kernel
	// Encryption encrypts the data partition.
	Encryption Encryption
	// Node holds the node's settings, as a cairn.toml for `cairn start --config`.
	Node []byte
	// WithoutAdmin is the whole cairn.toml with the admin removed.
	WithoutAdmin []byte
	// ConsolePort is the port to which port 80 redirects. It is empty if the node needs port 80, or does
	// not serve HTTP on all interfaces.
	ConsolePort string
}

// Reset describes how a factory reset changes the settings that it keeps.
type Reset struct {
	// Secret is the current join secret.
	Secret string
	// Alone makes the machine create a cluster by itself. Secure is as in Admin.
	Alone, Secure bool
}

// Admin is the first admin of a new cluster.
type Admin struct {
	Name     string `toml:"name"`
	Password string `toml:"password"`
	// Secure enables the security policy once there is an admin, unless the cluster has ever had one.
	// With Setup, the node enforces that policy from its start.
	Secure bool `toml:"secure"`
	// PasswordHash replaces Password before the machine stores the settings.
	PasswordHash string `toml:"password-hash"`
	// Setup replaces the name and the password after a factory reset. If the cluster has no admin, the
	// machine then offers the setup to a browser that has the join secret.
	Setup bool `toml:"setup"`
}

// Check validates everything except the node's own settings, and returns all errors, joined.
func (s Settings) Check() error {
	var errs []error
	if s.Secret != "" {
		if _, err := identity.ParseSecret(s.Secret); err != nil {
			errs = append(errs, fmt.Errorf("secret: %w", err))
		}
	}
	if s.Admin.Setup && (s.Secret == "" || s.Admin.Name != "") {
		errs = append(errs, errors.New("admin.setup needs a join secret, and cannot be combined with a name"))
	} else if s.Admin.Password != "" && s.Admin.PasswordHash != "" {
		errs = append(errs, errors.New("admin has both password and password-hash: remove the hash"))
	} else if s.Admin != (Admin{}) && !s.Admin.Setup && (s.Admin.Name == "" || s.Admin.Password+s.Admin.PasswordHash == "") {
		errs = append(errs, errors.New("admin needs both a name and a password"))
	} else if n := utf8.RuneCountInString(s.Admin.Password); n > 0 && (n < 8 || n > 256 || strings.ContainsFunc(s.Admin.Password, invalidInPassword)) {
		errs = append(errs, errors.New("admin: the password must be 8 to 256 characters long and contain only "+
			"printable ASCII characters and Western European letters: no €, § or typographic quotes"))
	}
	return errors.Join(append(errs, s.Network.Check(), s.Disks.check(), s.Kernel.check(), s.Encryption.check(s.Secret))...)
}

// invalidInPassword reports whether a character is not allowed in a password. The cluster would
// reject such a password (CheckPassword in engine/auth), leaving no way to log in.
func invalidInPassword(r rune) bool { return r < ' ' || r > '~' && r < '\u00c0' || r > '\u00ff' }
