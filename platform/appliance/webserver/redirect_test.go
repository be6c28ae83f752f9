package webserver

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestRedirectKeepsOnlyTheHost(t *testing.T) {
	for from, want := range map[string]string{
		"http://press.local//other.example?a": "https://press.local:9600/ui/",
		"http://192.0.2.7:80/ui/setup.html":   "https://192.0.2.7:9600/ui/",
		"http://[2001:db8::7]/":               "https://[2001:db8::7]:9600/ui/",
	} {
		w := httptest.NewRecorder()
		Redirect("https", "9600").Handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, from, nil))
		if got := w.Header().Get("Location"); got != want || w.Code != http.StatusFound {
			t.Errorf("%s: got %d %s, want %s", from, w.Code, got, want)
		}
	}
}
