package translate

import (
	"context"
	"errors"
	"strings"
	"time"

	"cairn/engine/servicekit/lookup"
	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/peer"
	"cairn/engine/services/connect/task"
)

// The settings of a link that translates.
const (
	URLSetting      = "schema.registry.url"
	KeysSetting     = "schema.translate.keys"
	trustSetting    = "schema.cache.ms"
	userSetting     = "schema.registry.username"
	passwordSetting = "schema.registry.password"
)

// Settings returns the settings for translation.
func Settings() []settings.Setting {
	return []settings.Setting{
		{Name: URLSetting, Destination: true, Check: checkURL, Doc: "The remote cluster's schema registry. If set, the connector registers each record's schema in the target, and replaces its ID."},
		{Name: userSetting, Doc: "The user for that registry."},
		{Name: passwordSetting, Secret: true, Doc: "That user's password."},
		{Name: trustSetting, Kind: settings.Duration, Default: "0", Max: int64(time.Hour), Doc: "How long to use a translated ID before confirming that the target still has it. A longer time saves requests."},
		{Name: KeysSetting, Kind: settings.Bool, Default: "false", Doc: "Also replace the schema IDs in keys. A record keeps its partition, although its new key hashes differently."},
	}
}

func checkURL(text string) error {
	if strings.ContainsAny(text, ",?#") {
		return errors.New("expected one URL, without a query")
	}
	_, err := outbound.ParseURL(text, "https", "http")
	return err
}

// Validate checks the Settings together.
func Validate(c settings.Config) error {
	switch {
	case !c.Has(URLSetting) && (c.Has(userSetting) || c.Bool(KeysSetting)):
		return settings.Invalid(URLSetting, "this setting is required with %s or %s", userSetting, KeysSetting)
	case c.Has(userSetting) != c.Has(passwordSetting):
		return settings.Invalid(passwordSetting, "set both this setting and %s, or neither", userSetting)
	}
	return nil
}

// New returns the translator of a link that has URLSetting. up means that this cluster is the source.
func New(env *task.Env, up bool, rename func(topic string) string) (*Translator, error) {
	c := env.Config
	u, err := outbound.ParseURL(c.String(URLSetting), "https", "http")
	if err != nil {
		return nil, err
	}
	r := &remote{url: strings.TrimRight(u.String(), "/"), user: c.String(userSetting), password: c.String(passwordSetting), explain: env.Remote().ExplainTLS}
	if r.client, err = env.Remote().HTTPClient(u, peer.New(env, u).Dial); err != nil {
		return nil, err
	}
	t := &Translator{source: r, target: env.Schemas, remote: r, local: env.Schemas, rename: rename, keys: c.Bool(KeysSetting)}
	t.trustTime, t.incident = c.Duration(trustSetting), env.Incident
	if up {
		t.source, t.target = t.target, t.source
	}
	return t, nil
}

// Check reads the subject of a remote topic, to test the connection and the login.
func (t *Translator) Check(ctx context.Context, remoteTopic string) error {
	if _, _, err := t.remote.ByVersion(ctx, remoteTopic+"-value", lookup.Latest); !errors.Is(err, lookup.ErrNotFound) {
		return err
	}
	return nil
}
