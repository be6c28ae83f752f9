package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"cairn/platform/appliance/status"
)

// console sends a flashed machine the requests of the web console's page "This machine". The browser
// tests can only mock their responses. The machine runs from slot b, and installs the update again.
func (f fleet) console(ctx context.Context) error {
	update, err := os.ReadFile(f.update)
	if err != nil {
		return err
	}
	for _, c := range []struct {
		method, path string
		body         []byte
		status       int
		contains     string
	}{
		{http.MethodGet, "/ui/", nil, http.StatusOK, "<title>"},
		{http.MethodGet, "/api/v1/session", nil, http.StatusOK, `"appliance":true`},
		{http.MethodGet, "/api/v1/topics", nil, http.StatusOK, `"items"`},
		{http.MethodGet, "/api/v1/appliance", nil, http.StatusOK, `"board":"amd64"`},
		{http.MethodGet, "/api/v1/appliance", nil, http.StatusOK, `"kept":true`},
		{http.MethodGet, "/api/v1/appliance/log", nil, http.StatusOK, "Linux version"},
		{http.MethodGet, "/api/v1/appliance/settings", nil, http.StatusOK, "lan = true"},
		{http.MethodPost, "/api/v1/appliance/update", update[:1<<20], http.StatusConflict, "truncated"},
		{http.MethodPost, "/api/v1/appliance/update", update, http.StatusNoContent, ""},
	} {
		code, body, err := f.admin.request(ctx, c.method, c.path, c.body)
		if err != nil {
			return err
		}
		if code != c.status || !bytes.Contains(body, []byte(c.contains)) {
			return fmt.Errorf("%s %s: got status %d and %.300q, want %d and %q", c.method, c.path, code, body, c.status, c.contains)
		}
	}
	if err := f.admin.awaitTrial(ctx, "next"); err != nil {
		return err
	}
	fmt.Println("ok     the web console's routes show the machine's status, log and settings, and install an update")
	return nil
}

// request sends an HTTP request as the admin. A body is sent as an update file.
func (a *admin) request(ctx context.Context, method, path string, body []byte) (code int, _ []byte, _ error) {
	r, err := http.NewRequestWithContext(ctx, method, "https://"+a.address+path, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	if body != nil {
		r.Header.Set("Content-Type", status.UpdateType)
	}
	r.SetBasicAuth("admin", a.password)
	response, err := a.client.Do(r)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = response.Body.Close() }() // it is only read
	body, err = io.ReadAll(response.Body)
	return response.StatusCode, body, err
}

// awaitTrial waits until the machine runs a version on trial.
func (a *admin) awaitTrial(ctx context.Context, version string) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, 10*time.Second) // a reboot leaves connections open
		_, body, err := a.request(attempt, http.MethodGet, "/api/v1/appliance", nil)
		cancel()
		var got struct {
			Version string
			Kept    bool
		}
		if err == nil && json.Unmarshal(body, &got) == nil && got.Version == version && !got.Kept {
			return nil
		}
		select {
		case <-time.After(pollPace):
		case <-ctx.Done():
			return fmt.Errorf("the machine does not try version %s; its last response was %q (%w)", version, body, err)
		}
	}
}
