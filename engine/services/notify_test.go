package services_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	v1 "cairn/engine/api"
	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/service"
	"cairn/engine/services/notify/target"
)

var notifyRows = []row{
	{ID: "listNotificationTargets", Path: "/notifications", Want: forAdmins(200)},
	{ID: "putNotificationTarget", Path: "/notifications/chat", Body: fields{"config": fields{}}, Want: forAdmins(400)},
	{ID: "testNotificationTarget", Path: "/notifications/chat/test", Want: forAdmins(404)},
	{ID: "resumeNotificationTarget", Path: "/notifications/chat/resume", Want: forAdmins(404)},
	{ID: "deleteNotificationTarget", Path: "/notifications/chat", Want: forAdmins(404)},
}

// chatServer is a webhook that keeps the states of the finding door-open.
type chatServer struct {
	url     string
	revoked atomic.Bool
	pings   atomic.Int32

	mu     sync.Mutex
	states []string
}

func newChatServer(t *testing.T) *chatServer {
	s := new(chatServer)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var n v1.Notification
		if r.Method == http.MethodGet {
			s.pings.Add(1)
		} else if s.revoked.Load() || json.NewDecoder(r.Body).Decode(&n) != nil {
			http.Error(w, r.URL.Path, http.StatusNotFound)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, e := range n.Events {
			if e.Code == "door-open" {
				s.states = append(s.states, e.State)
			}
		}
	}))
	t.Cleanup(server.Close)
	s.url = server.URL + "/s3cret"
	return s
}

func (s *chatServer) await(t *testing.T, states ...string) {
	t.Helper()
	eventually(t, fmt.Sprint("the events ", states), func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return slices.Equal(s.states, states)
	})
}

func TestNotificationOfAnyServicesFinding(t *testing.T) {
	t.Parallel()
	var closed atomic.Bool
	chat := newChatServer(t)
	h := newCluster(t, withServices(t, service.Entry{Name: "door", Open: func(service.Config, *service.Env) (service.Service, error) {
		return service.Service{Findings: func() []doctor.Finding {
			if closed.Load() {
				return nil
			}
			return []doctor.Finding{{Grade: doctor.Bad, Code: "door-open", Subject: "door/1", Text: "close it"}}
		}}, nil
	}})).owner()
	chat.revoked.Store(true)
	h.do("PUT", "/notifications/chat", fields{"config": fields{"url": chat.url, "delay": "1s", "ping.url": chat.url}}).want(204)
	eventually(t, "a ping and the failure", func() bool {
		return chat.pings.Load() == 1 && strings.Contains(string(h.do("GET", "/doctor", nil).Body), "notification-failing")
	})
	for _, r := range []*result{h.do("GET", "/doctor", nil), h.do("GET", "/notifications", nil), h.do("POST", "/notifications/chat/test", nil)} {
		if text := string(r.Body); !strings.Contains(text, "status 404") || strings.Contains(text, "s3cret") {
			t.Fatal(text)
		}
	}
	if r := h.do("GET", "/znodes?path="+target.Path+"/chat", nil); r.Status < 400 {
		t.Fatalf("the znode is readable: %s", r.Body)
	}
	chat.revoked.Store(false)
	chat.await(t, "opened")
	closed.Store(true)
	chat.await(t, "opened", "resolved")
}

func TestNotificationTargetsAreLimitedAndBackedUp(t *testing.T) {
	t.Parallel()
	chat := newChatServer(t)
	source, restored := newCluster(t, clusterOptions{}).owner(), newCluster(t, clusterOptions{}).owner()
	body, other := fields{"config": fields{"url": chat.url}}, fields{"config": fields{"url": chat.url + "2"}}
	for i := range target.CountMax {
		source.do("PUT", fmt.Sprint("/notifications/t", i), body).want(204)
	}
	source.do("PUT", "/notifications/more", body).wantError(409, "too_many_notification_targets")
	source.do("PUT", "/notifications/t0", other).wantError(409, "notification_target_exists")
	source.do("PUT", "/notifications/t0?replace=true", other).want(204)
	source.do("DELETE", "/notifications/t1", nil).want(204)

	restored.do("POST", "/restore", source.do("POST", "/backup?unencrypted=true", nil).want(200).Body).want(200)
	restored.do("PUT", "/notifications/t0", other).want(204) // it has the same secret
	if page := fetchJSON[v1.Page[v1.NotificationTarget]](restored, "GET", "/notifications", nil); len(page.Items) != target.CountMax-1 {
		t.Fatalf("restored %+v", page.Items)
	}
	if result := fetchJSON[v1.NotificationTest](restored, "POST", "/notifications/t2/test", nil); !result.OK {
		t.Fatalf("%+v", result)
	}
}

func TestMisspeltCodes(t *testing.T) {
	t.Parallel()
	c, envs := kitCluster(t, 1)
	h, url := c.owner(), newChatServer(t).url
	config := map[string]string{"url": url, "ignore": "disk-slow,clock-wrnog"}
	const suggestion = "did you mean clock-wrong?"
	if refusal := h.do("PUT", "/notifications/chat", fields{"config": config}).wantError(400, "invalid_config"); !strings.Contains(refusal.Message, suggestion) {
		t.Fatal(refusal.Message)
	}
	earlier := target.NewStore(envs[1])
	earlier.Admit = nil // as in an earlier release
	if err := earlier.Put(t.Context(), "chat", config); err != nil {
		t.Fatal(err)
	}
	restored := newCluster(t, clusterOptions{}).owner()
	restored.do("POST", "/restore", h.do("POST", "/backup?unencrypted=true", nil).want(200).Body).want(200)
	for _, h := range []client{h, restored} {
		h.do("PUT", "/notifications/chat", fields{"config": config}).want(204)
		if result := fetchJSON[v1.NotificationTest](h, "POST", "/notifications/chat/test", nil); !result.OK {
			t.Fatalf("%+v", result)
		}
		if report := string(h.do("GET", "/doctor", nil).Body); !strings.Contains(report, "notification-code-unknown") || !strings.Contains(report, suggestion) {
			t.Fatal(report)
		}
	}
}

func TestNodeSendsEachOfManyFindings(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	var findings []doctor.Finding
	for i := range 500 {
		findings = append(findings, doctor.Finding{Grade: doctor.Bad, Code: "door-open", Subject: fmt.Sprint("door/", i), Text: "close it"})
	}
	chat := newChatServer(t)
	h := newCluster(t, withServices(t, service.Entry{Name: "door", Open: func(service.Config, *service.Env) (service.Service, error) {
		return service.Service{Findings: func() []doctor.Finding { return findings }}, nil
	}})).owner()
	h.do("PUT", "/notifications/chat", fields{"config": fields{"url": chat.url, "delay": "1s"}}).want(204)
	chat.await(t, slices.Repeat([]string{"opened"}, len(findings))...)
}
