package zkconfig

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"cairn/engine/ensemble/zkserver/zoocfg"
	"cairn/engine/kafka/settings"
)

// RequiredDir returns the data directory if it must exist before the node starts, and "" otherwise.
// Operators require that by setting zookeeper.datadir.autocreate=false, when the directory has to
// be mounted first. The argument may be nil.
func RequiredDir(f *zoocfg.Config) string {
	if f == nil || f.DataDirAutoCreate {
		return ""
	}
	return f.DataDir
}

// Ignored lists the zoo.cfg keys and JVM flags that have no effect. The configuration f may be nil.
// If strict is false, the list also includes the security settings. That is the case for a data
// directory created by cairn's first release, which ignored them (see datadir.Identity.Strict).
func Ignored(f *zoocfg.Config, strict bool) (list []settings.IgnoredSetting) {
	if f == nil {
		return nil
	}
	for _, u := range f.Ignored {
		list = append(list, settings.IgnoredSetting(u))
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
			list = append(list, settings.IgnoredSetting{
				Name: name, Fatal: true,
				Why: "this data directory ignores security settings by default: set heed-settings = true in cairn.toml, or CAIRN_HEED_SETTINGS=true, to enforce it",
			})
		}
	}
	return list
}

// CheckIgnored logs the zoo.cfg settings that cairn ignores. If strict is true and one of them
// affects durability or security, it returns an error instead.
func CheckIgnored(f *zoocfg.Config, strict bool, log *slog.Logger) error {
	byReason := map[string][]string{}
	var errs []error
	for _, u := range Ignored(f, strict) {
		if u.Fatal && strict {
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
