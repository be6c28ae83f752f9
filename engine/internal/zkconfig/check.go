package zkconfig

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"cairn/engine/broker/settings"
	"cairn/engine/ensemble/zkserver/zoocfg"
)

// RequiredDir returns the data directory if it must exist before the node starts, and "" otherwise.
// Operators set zookeeper.datadir.autocreate=false when the directory has to be mounted first. f
// may be nil.
func RequiredDir(f *zoocfg.Config) string {
	if f == nil || f.DataDirAutoCreate {
		return ""
	}
	return f.DataDir
}

// Ignored lists the zoo.cfg keys and JVM flags that have no effect. f may be nil. strict is false
// for a data directory created by cairn's first release (see datadir.Identity.Strict); the security
// settings are then ignored too.
func Ignored(f *zoocfg.Config, strict bool) (list []settings.Unkept) {
	if f == nil {
		return nil
	}
	for _, u := range f.Unkept {
		list = append(list, settings.Unkept(u))
	}
	if strict {
		return list
	}
	required := "sessionRequireClientSASLAuth"
	if f.Properties.String("zookeeper.requireClientAuthScheme", "") != "" {
		required = "requireClientAuthScheme"
	}
	for name, set := range map[string]bool{
		"secureClientPort": f.SecureClientAddress != "", "client.portUnification": f.Security.TLS.Unified,
		required: f.Security.Required, "authProvider.*": f.Security.SASL || f.Security.X509,
	} {
		if set {
			list = append(list, settings.Unkept{
				Name: name, Grave: true,
				Why: "the data directory was created by the first release, which ignored this setting: start with --heed-settings to enforce it",
			})
		}
	}
	return list
}

// CheckIgnored logs the ignored settings. In strict mode it fails instead if one of them affects
// durability or security. Strict mode is off for data directories created by cairn's first release,
// which accepted all of these settings, so such nodes still start.
func CheckIgnored(f *zoocfg.Config, strict bool, log *slog.Logger) error {
	byReason := map[string][]string{}
	var errs []error
	for _, u := range Ignored(f, strict) {
		if u.Grave && strict {
			errs = append(errs, fmt.Errorf("%s: %s", u.Name, u.Why))
		}
		byReason[u.Why] = append(byReason[u.Why], u.Name)
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("zoo.cfg has settings that cannot be honoured; remove them if you do not need them: %w", err)
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		log.Warn("ignored settings", "settings", strings.Join(byReason[reason], ","), "reason", reason)
	}
	return nil
}
