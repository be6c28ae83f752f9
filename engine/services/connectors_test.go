package services_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	v1 "cairn/engine/api"
)

// hook returns the settings of a connector that sends nothing, because its topic does not exist.
func hook() v1.ConnectorSettings {
	return v1.ConnectorSettings{Type: "http-sink", Config: map[string]string{"url": "http://127.0.0.1:1/in", "topics": "never-created", "token": "s3cret-token"}}
}

var connectorRows = func() []row {
	viewers := statuses{401, 403, 200, 200}
	admins := func(status int) statuses { return statuses{401, 403, 403, status} }
	return []row{
		{ID: "listConnectorTypes", Path: "/connector-types", Want: viewers},
		{ID: "createConnector", Path: "/connectors", Body: v1.ConnectorCreation{Name: "roles", ConnectorSettings: hook()}, Want: admins(201)},
		{ID: "listConnectors", Path: "/connectors", Want: viewers},
		{ID: "getConnector", Path: "/connectors/roles", Want: viewers},
		{ID: "getConnectorConfig", Path: "/connectors/roles/config", Want: admins(200)},
		{ID: "replaceConnectorConfig", Path: "/connectors/roles/config", Body: hook(), Want: admins(200)},
		{ID: "listBacklogs", Path: "/connector-backlogs", Want: viewers},
		{ID: "previewConnectorLoss", Path: "/connectors/roles/loss-previews", Body: `{"set":{"format":"json"}}`, Want: admins(200)},
		{ID: "updateConnectorConfig", Path: "/connectors/roles/config", Body: `{"set":{"format":"json"}}`, Want: admins(200)},
		{ID: "pauseConnector", Path: "/connectors/roles/pause", Want: admins(204)},
		{ID: "stopConnector", Path: "/connectors/roles/stop", Want: admins(204)},
		{ID: "resumeConnector", Path: "/connectors/roles/resume", Want: admins(204)},
		{ID: "acknowledgeConnector", Path: "/connectors/roles/acknowledge", Want: admins(204)},
		{ID: "restartConnector", Path: "/connectors/roles/restart", Want: admins(204)},
		{ID: "testConnector", Path: "/connectors/missing/test", Want: admins(404)},
		{ID: "validateConnectorConfig", Path: "/connector-validations", Body: `{"name":"a","type":"http-sink"}`, Want: admins(400)},
		{ID: "testConnectorConfig", Path: "/connector-tests", Body: `{"type":"http-sink"}`, Want: admins(400)},
		{ID: "deleteConnector", Path: "/connectors/roles", Want: admins(204)},
	}
}()

func TestConnectorSettingsAreRefusedByName(t *testing.T) {
	h, wrong := openCluster(t).anonymous(), hook()
	wrong.Config["fromat"], wrong.Config["batch.max.records"] = "json", "many"
	var locations []string
	for _, d := range h.do("POST", "/connectors", v1.ConnectorCreation{Name: "wrong", ConnectorSettings: wrong}).wantError(400, "invalid_config").Details {
		locations = append(locations, d.Location)
	}
	if want := []string{"body.config.batch.max.records", "body.config.fromat"}; !slices.Equal(locations, want) {
		t.Errorf("the details name %v, want %v", locations, want)
	}
	h.do("GET", "/connectors/wrong", nil).wantError(404, "connector_not_found")
	h.do("PUT", "/connectors/wrong/config", hook()).wantError(404, "connector_not_found")
}

// connectRequests has a request for each route of Kafka Connect's API, and whether a viewer may send it.
var connectRequests = []struct {
	method, path, body string
	viewer             bool
}{
	{"POST", "/connectors", `{"name":"rest","config":{"connector.class":"http-sink","url":"http://127.0.0.1:1/","topics":"never-created","token":"s3cret-token"}}`, false},
	{"GET", "", "", true},
	{"GET", "/health", "", true},
	{"GET", "/connectors/", "", true},
	{"GET", "/connectors?expand=status", "", true},
	{"GET", "/connectors?expand=status&expand=info", "", false},
	{"GET", "/connectors/rest", "", false},
	{"GET", "/connectors/rest/config", "", false},
	{"PUT", "/connectors/rest/config", `{"connector.class":"http-sink","url":"http://127.0.0.1:1/","topics":"never-created","token":"[hidden]"}`, false},
	{"PATCH", "/connectors/rest/config", `{"linger.ms":5}`, false},
	{"GET", "/connectors/rest/status", "", true},
	{"GET", "/connectors/rest/tasks", "", false},
	{"GET", "/connectors/rest/tasks/0/status", "", true},
	{"POST", "/connectors/rest/tasks/0/restart", "", false},
	{"POST", "/connectors/rest/restart?includeTasks=true", "", false},
	{"PUT", "/connectors/rest/pause", "", false},
	{"PUT", "/connectors/rest/resume", "", false},
	{"PUT", "/connectors/rest/stop", "", false},
	{"GET", "/connectors/rest/topics", "", true},
	{"PUT", "/connectors/rest/topics/reset", "", false},
	{"GET", "/connectors/rest/offsets", "", false},
	{"DELETE", "/connectors/rest/offsets", "", false},
	{"GET", "/connector-plugins", "", true},
	{"GET", "/connector-plugins/http-sink/config", "", true},
	{"PUT", "/connector-plugins/http-sink/config/validate", `{"token":"s3cret-token","tokken":"s3cret-token","header.X-Key":"s3cret-token\n"}`, false},
	{"DELETE", "/connectors/rest", "", false},
}

func TestConnectRESTChecksRolesAndMasksSecrets(t *testing.T) {
	c := securedCluster(t)
	c.anonymous().released("PATCH", "/connect/connectors/rest/offsets", "{}").want(http.StatusUnauthorized)
	for _, q := range connectRequests {
		send := func(h client) *result { return h.released(q.method, "/connect"+q.path, q.body) }
		if r := send(c.anonymous()).want(http.StatusUnauthorized); r.Header.Get("WWW-Authenticate") == "" || !strings.Contains(string(r.Body), `"error_code":401`) {
			t.Errorf("%s %s: no challenge, or not Kafka Connect's form of an error: %s", q.method, q.path, r.Body)
		}
		send(c.as("bob")).want(http.StatusForbidden)
		send(c.as("admin").with("Origin", "https://elsewhere.example")).want(http.StatusForbidden)
		if r := send(c.as("viewer")); (r.Status == http.StatusOK) != q.viewer || !q.viewer && r.Status != http.StatusForbidden {
			t.Errorf("%s %s as a viewer: status %d", q.method, q.path, r.Status)
		}
		if r := send(c.as("admin")); r.Status/100 != 2 || strings.Contains(string(r.Body), "s3cret") {
			t.Errorf("%s %s as an admin: status %d: %s", q.method, q.path, r.Status, r.Body)
		}
	}
}

func TestWithoutUsersOnlyLocalCallersManageConnectors(t *testing.T) {
	proxied := openCluster(t).anonymous().with("X-Forwarded-For", "192.0.2.7")
	proxied.do("POST", "/connectors", v1.ConnectorCreation{Name: "remote", ConnectorSettings: hook()}).wantError(403, "forbidden")
	for _, q := range connectRequests {
		if !q.viewer {
			proxied.released(q.method, "/connect"+q.path, q.body).want(http.StatusForbidden)
		}
	}
}
