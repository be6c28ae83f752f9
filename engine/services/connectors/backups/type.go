// Package backups is the connector type backup, which adds a run to a series of backups at an
// interval. Package backup reads the cluster, and package series stores the runs.
//
// During an attempt, one goroutine besides the runtime's watches for a stalled request. The task
// must keep no files on the node, and hold back only the records of hold.topics, so that an outage
// of the target cannot affect other producers.
package backups

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"cairn/engine/api"
	"cairn/engine/base/feature"
	"cairn/engine/control/backup"
	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/settings"
	"cairn/engine/servicekit/traffic"
	"cairn/engine/services/connect/task"
	"cairn/engine/storage/backup/bucket"
	"cairn/engine/storage/backup/series"
	"cairn/engine/storage/hold"
)

const (
	urlSetting        = "url"
	regionSetting     = "region"
	accessKeySetting  = "access.key.id"
	secretKeySetting  = "secret.access.key"
	directorySetting  = "directory"
	keepSetting       = "keep.runs"
	recipientsSetting = "recipients"
	signingSetting    = "signing.key"
	intervalSetting   = "interval"
	holdSetting       = "hold.topics"
	excludeSetting    = "topics.exclude"
	pauseSetting      = "compaction.pause.max"
	timeoutSetting    = "request.timeout.ms"
)

// signingKeyBytesMin makes a key hard to guess from a manifest.
const signingKeyBytesMin = 20

// Cluster is what gets backed up. backup.Service documents the method.
type Cluster interface {
	WriteIncrement(ctx context.Context, cfg series.WriterConfig, state *series.State, options backup.IncrementOptions) (backup.Increment, error)
}

// Require is service.Env.Require.
type Require func(feature.Feature, feature.OfflinePolicy) error

// Type returns the type. The arguments may be nil if no connector will be created or run.
func Type(cluster Cluster, require Require) *task.Type {
	return &task.Type{
		Name: "backup", Doc: "Writes incremental, encrypted backups of the whole cluster to S3-compatible storage or a directory.",
		Direction: task.Sink, Placement: task.Once, Settings: slices.Concat(ownSettings(), connectionSettings()), Validate: validate, Admit: require.admit, Test: test, Paused: paused,
		HoldsOnlyWith: holdSetting,
		Holds:         held,
		Linger:        func(c settings.Config) time.Duration { return 2 * c.Duration(intervalSetting) },
		Run:           func(ctx context.Context, env *task.Env) error { return run(ctx, env, cluster) },
	}
}

func ownSettings() []settings.Setting {
	const second, year = int64(time.Second), int64(365 * 24 * time.Hour)
	return []settings.Setting{
		{Name: recipientsSetting, Kind: settings.List, Required: true, Destination: true, Doc: "The age public keys that can decrypt the backups, from `cairn backup keygen`."},
		{Name: intervalSetting, Kind: settings.Duration, Default: "1h", Min: second, Max: year, Doc: "The time from one run to the next."},
		{Name: urlSetting, Destination: true, Check: checkURL, Doc: "The bucket and this site's prefix, as `https://HOST/BUCKET/PREFIX` or `https://BUCKET.HOST/PREFIX`."},
		{Name: directorySetting, FileOnly: true, Check: checkDirectory, Doc: "A directory instead of a bucket, prepared with `cairn backup init`."},
		{Name: keepSetting, Kind: settings.Int, Default: "168", Max: 1_000_000, Doc: "The minimum number of runs that a directory keeps, or 0 for all. The node never prunes a bucket."},
		{Name: holdSetting, Kind: settings.List, Doc: "The topics whose retention waits until a run has copied their records: names, or patterns with * and ?. A wildcard does not match a leading underscore."},
		{Name: excludeSetting, Kind: settings.List, Doc: "The topics that are not backed up, in the same forms. Their retention does not wait either."},
		{Name: signingSetting, Secret: true, NeverSent: true, Check: checkSigningKey, Doc: "The secret with which each run is signed, so that a restore can detect a forged backup. `cairn backup keygen --signing-key-file` creates one."},
		{Name: pauseSetting, Kind: settings.Duration, Default: "1h", Min: second, Max: year, Doc: "How long a run may pause compaction to copy the compacted topics. After that, the run fails."},
		{Name: timeoutSetting, Kind: settings.Duration, Default: "10m", Min: second, Max: year, Doc: "How long the target may take to store one object of about 4 MiB, besides the time that max.bytes.per.second requires."},
	}
}

// connectionSettings apply only to a bucket.
func connectionSettings() []settings.Setting {
	return slices.Concat([]settings.Setting{
		{Name: regionSetting, Check: outbound.CheckHeaderValue, Doc: "The bucket's region. The default is the one in an AWS host name, or else us-east-1."},
		{Name: accessKeySetting, Check: outbound.CheckHeaderValue, Doc: "The access key ID. The node uses no credentials from its environment or a metadata service."},
		{Name: secretKeySetting, Secret: true, Doc: "The secret access key."},
	}, traffic.Settings(), outbound.ClientTLSSettings(), outbound.ProxySettings())
}

func checkURL(text string) error {
	_, err := bucket.ParseURL(text)
	return err
}

func checkDirectory(text string) error {
	if !path.IsAbs(text) {
		return fmt.Errorf("%q is not an absolute path", text)
	}
	return nil
}

func checkSigningKey(text string) error {
	keys := series.SplitSigningKeys(text) // only the first can be the user's own
	if len(keys) == 0 || len(keys[0]) < signingKeyBytesMin || strings.ContainsAny(keys[0], "\r\n") {
		return fmt.Errorf("expected one line of at least %d characters, such as the output of `openssl rand -hex 16`", signingKeyBytesMin)
	}
	return nil
}

// admit applies the rule of full backups. In a cluster without users, any local program may manage
// other connectors, but this one would give it the CA's private key.
func (require Require) admit(ctx context.Context, c settings.Config, _ []task.Peer) error {
	if route.LacksAdminRole(ctx) {
		return route.Errorf(http.StatusForbidden, "forbidden", "a backup holds the CA's private key, so scheduling one requires an admin: "+
			"log in as a user with the role admin, or use the Unix socket by setting CAIRN_DATA to the node's data directory")
	}
	// This is not part of checkSigningKey, because a stored connector with such a key must go on running.
	if err := series.CheckSigningKey(c.String(signingSetting)); err != nil {
		return settings.Invalid(signingSetting, "%v", err)
	}
	if len(series.SplitSigningKeys(c.String(signingSetting))) > 1 {
		if err := require(feature.BackupCosigning, feature.KnownNodes); err != nil { // an older node would take them for one key
			return settings.Invalid(signingSetting, "several signing keys are not available yet: %v", err)
		}
	}
	if !c.Has(excludeSetting) {
		return nil
	}
	if err := require(feature.BackupExclusions, feature.KnownNodes); err != nil { // an older node could not run the connector
		return settings.Invalid(excludeSetting, "this setting is not available yet: %v", err)
	}
	return nil
}

// held selects the topics of hold.topics that the runs copy. Others would be held forever.
func held(c settings.Config) hold.Selector {
	s, excluded := task.SelectTopics(c.List(holdSetting)), task.SelectTopics(c.List(excludeSetting))
	s.Exclude = excluded.Patterns
	for _, name := range excluded.Topics {
		s.Exclude = append(s.Exclude, regexp.QuoteMeta(name))
	}
	return s
}

// omits returns backup.IncrementOptions.Omits for valid settings.
func omits(c settings.Config) func(topic string) bool {
	if !c.Has(excludeSetting) {
		return nil
	}
	excluded, _ := task.SelectTopics(c.List(excludeSetting)).Compile() // the patterns have no special characters
	return excluded.Matches
}

func validateTopics(c settings.Config) error {
	for _, setting := range []string{holdSetting, excludeSetting} {
		for _, name := range c.List(setting) {
			if !task.IsTopicPattern(name) {
				return settings.Invalid(setting, "%q is not the name or pattern of a user's topic", name)
			}
		}
	}
	if omitted := omits(c); omitted != nil && omitted(api.SchemasTopic) {
		return settings.Invalid(excludeSetting, "this matches %s, without which the records of other topics cannot be decoded", api.SchemasTopic)
	}
	return nil
}

func validate(c settings.Config) error {
	errs := settings.Faults{outbound.ValidateTLS(c), outbound.ValidateProxy(c), validateTopics(c)}
	if _, err := series.ParseRecipients(c.List(recipientsSetting)); err != nil {
		errs.Refuse(true, recipientsSetting, err.Error())
	}
	switch {
	case c.Has(urlSetting) == c.Has(directorySetting):
		errs.Refuse(true, urlSetting, "set either this or "+directorySetting)
	case c.Has(directorySetting):
		for _, s := range connectionSettings() {
			errs.Refuse(c.Has(s.Name), s.Name, "this applies only to a bucket")
		}
	default:
		for _, name := range []string{accessKeySetting, secretKeySetting} {
			errs.Refuse(strings.TrimSpace(c.String(name)) == "", name, "a bucket requires this setting")
		}
		errs.Refuse(c.Has(keepSetting), keepSetting, "the node never deletes from a bucket: run `cairn backup prune` on another machine")
		u, _ := bucket.ParseURL(c.String(urlSetting)) // checkURL has passed
		tls := outbound.UsesTLSSettings(c)
		errs.Refuse(tls != "" && u.Scheme != "https", tls, "this needs a URL that begins with https://")
	}
	return errors.Join(errs...)
}
