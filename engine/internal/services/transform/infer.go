package transform

import (
	"errors"
	"net"
	"net/http"
	"slices"
	"time"

	"cairn/engine/internal/services/connect/peer"
	"cairn/engine/internal/services/connect/task"
	"cairn/engine/internal/services/transform/inference"
	"cairn/engine/internal/services/transform/steps"
)

// The credentials for an inference server are settings of the connector, and not of the steps, so that
// they are masked. They are bound to serverSetting, because an edit of the steps keeps them.
const (
	serverSetting   = "inference.server"
	usernameSetting = "inference.username"
	passwordSetting = "inference.password"
	tokenSetting    = "inference.token"
	headerPrefix    = "inference.header."
)

func inferenceSettings() []task.Setting {
	return slices.Concat([]task.Setting{
		{Name: serverSetting, Destination: true, Check: checkServer, Doc: "The only inference server that receives the credentials below, as https://HOST:PORT."},
		{Name: usernameSetting, Doc: "The user for Basic authentication."},
		{Name: passwordSetting, Secret: true, Doc: "The password for Basic authentication."},
		{Name: tokenSetting, Secret: true, Check: task.CheckHeaderValue, Doc: "A bearer token."},
		{Name: headerPrefix, Secret: true, Check: task.CheckHeaderValue, Doc: "A further request header, as in inference.header.X-Api-Key."},
	}, task.ClientTLSSettings(), peer.ProxySettings())
}

func checkServer(text string) error {
	if inference.Origin(text) == "" {
		return errors.New("expected an address such as https://HOST:PORT, without a user or a password")
	}
	return nil
}

func inferenceAuth() task.HTTPAuth {
	return task.HTTPAuth{
		Username: usernameSetting, Password: passwordSetting, Token: tokenSetting, HeaderPrefix: headerPrefix,
	}
}

func validateInference(c task.Config) error {
	errs := append([]error{task.ValidateTLS(c), peer.ValidateProxy(c)}, inferenceAuth().Validate(c, task.CheckHeaderName)...)
	if len(inferenceAuth().Header(c)) > 0 && !c.Has(serverSetting) {
		errs = append(errs, task.Invalid(serverSetting, "name the server that may receive the credentials, as https://HOST:PORT"))
	}
	return errors.Join(errs...)
}

// inferenceClient returns a client for the servers that the steps name, with the transform's TLS
// settings and credentials.
func inferenceClient(env *task.Env, s *Spec) (*inference.Client, error) {
	config, err := env.ClientTLS()
	if err != nil {
		return nil, err
	}
	dial := peer.ProxyDialer(env.Config, new(net.Dialer).DialContext)
	return &inference.Client{
		Transport: &http.Transport{DialContext: dial, TLSClientConfig: config, IdleConnTimeout: time.Minute},
		URLs:      s.Outline.URLs(),
		Server:    env.Config.String(serverSetting), Credentials: inferenceAuth().Header(env.Config), Redact: env.Config.Redact,
	}, nil
}

// Infer implements child.Handler. It waits for a server that is down. A transaction must not stay open
// meanwhile, and cannot be committed in the middle of a batch, so the session then starts again. It
// also does if the batch has several records, which may be too many for the server.
func (s *session) Infer(call steps.Call) ([]byte, error) {
	if s.inference == nil {
		return nil, inference.ErrUnknownServer
	}
	c, began := &s.batch.cost, s.now()
	defer func() { c.waited += s.now() - began }()
	for tries := 0; ; tries++ {
		sent := s.now()
		body, err := s.inference.Post(s.ctx, call)
		if _, rejected := errors.AsType[*steps.Rejection](err); err == nil || rejected {
			c.timeoutShare = max(c.timeoutShare, float64(s.now()-sent)/float64(call.Timeout))
			s.status.set(noteInference, "")
			return body, err
		}
		if s.ctx.Err() == nil {
			s.env.Meters.Retries.Add(1)
			s.status.set(noteInference, "it is waiting for its inference server: "+s.env.ExplainTLS(err).Error())
		}
		if s.dirty || s.transaction.open || s.batch.records > 1 {
			task.Sleep(s.ctx, max(s.nextCommit-s.now(), 0)) // then the next session commits its first record
			return nil, errRestart
		}
		if !task.Sleep(s.ctx, min(task.Backoff(tries), refreshInterval)) {
			return nil, s.ctx.Err()
		}
		if !s.identity.caller().Admin {
			return nil, errRestart
		}
	}
}
