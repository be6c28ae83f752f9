package configs

import (
	"strings"

	"cairn/platform/appliance/settings"
)

// WithAdminHash returns a machine's cairn.toml with a hash in place of the admin's password.
func WithAdminHash(file []byte, hash string) (string, error) {
	return editSettings(file, func(_ string, all map[string]any) {
		for key, value := range all {
			if admin, ok := value.(map[string]any); ok && strings.EqualFold(key, "admin") {
				dropKeys(admin, "password")
				admin["password-hash"] = hash
			}
		}
	})
}

// AfterReset returns the cairn.toml that a factory reset keeps.
func AfterReset(file []byte, r settings.Reset) (string, error) {
	return editSettings(file, func(_ string, all map[string]any) {
		dropKeys(all, "secret", "admin", "require-data")
		all["secret"], all["admin"] = r.Secret, map[string]any{"setup": true, "secure": r.Secure}
		if r.Alone {
			dropKeys(all, "expect", "join")
			all["expect"] = 1
		}
	})
}

func dropKeys(table map[string]any, keys ...string) {
	for _, key := range keys {
		takeKey(table, key)
	}
}
