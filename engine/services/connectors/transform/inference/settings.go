package inference

import (
	"errors"
	"net/http"
	"slices"
	"time"

	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/task"
)

// The credentials for an inference server are settings of the connector, and not of the steps, so that
// they are masked. They are bound to serverSetting, because an edit of the steps keeps them.
const (
	serverSetting                   = "inference.server"
	auth          outbound.HTTPAuth = "inference."
)

// Settings returns the settings of a transform that apply to its inference servers.
func Settings() []settings.Setting {
	return slices.Concat([]settings.Setting{
		{Name: serverSetting, Destination: true, Check: checkServer, Doc: "The only inference server that receives the credentials below, as https://HOST:PORT."},
	}, auth.Settings(), outbound.ClientTLSSettings(), outbound.ProxySettings())
}

func checkServer(text string) error {
	if Origin(text) == "" {
		return errors.New("expected an address such as https://HOST:PORT, without a user or a password")
	}
	return nil
}

// Validate checks the relations between those settings.
func Validate(c settings.Config) error {
	errs := auth.Validate(c, outbound.CheckHeaderName)
	errs.Refuse(len(auth.Header(c)) > 0 && !c.Has(serverSetting), serverSetting, "name the server that may receive the credentials, as https://HOST:PORT")
	return errors.Join(errs...)
}

// NewClient returns a client for the servers that the steps name, with the transform's TLS
// settings and credentials.
func NewClient(env *task.Env, urls []string) (*Client, error) {
	config, err := env.Remote().ClientTLS()
	if err != nil {
		return nil, err
	}
	dial := outbound.ProxyDialer(env.Config, env.Remote().Connect)
	return &Client{
		Transport: &http.Transport{DialContext: dial, TLSClientConfig: config, IdleConnTimeout: time.Minute},
		URLs:      urls,
		Server:    env.Config.String(serverSetting), Credentials: auth.Header(env.Config), Redact: env.Config.Redact,
	}, nil
}
