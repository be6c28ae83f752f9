package bucket

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"time"

	"cairn/engine/storage/backup/objects"
)

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %q", err, text)
	}
}

func TestBucketExplainsErrors(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path.Dir(r.URL.Path) != "/bucket/site" || !strings.Contains(r.Header.Get("Authorization"), "Credential=given/") || len(r.Header.Get("X-Amz-Content-Sha256")) != 64 {
			t.Errorf("unexpected request for %s with %v", r.URL, r.Header)
		}
		w.Header().Set("Location", "/elsewhere")
		if path.Base(r.URL.Path) == "PermanentRedirect" {
			w.WriteHeader(301)
		} else {
			w.WriteHeader(403)
		}
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", path.Base(r.URL.Path))
	}))
	defer server.Close()
	t.Setenv("AWS_ACCESS_KEY_ID", "ambient")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "ambient")
	_, err := Open(objects.BucketConfig{URL: server.URL + "/bucket"})
	wantError(t, err, "needs an access key")
	b, _ := Open(objects.BucketConfig{URL: server.URL + "/bucket//site/", AccessKey: "given", SecretKey: "secret", Timeout: time.Hour})
	for code, want := range map[string]string{"RequestTimeTooSkewed": "set the clock", "AccessDenied": "permissions", "NoSuchBucket": "create the bucket", "PermanentRedirect": "region"} {
		wantError(t, b.Put(t.Context(), code, []byte("data")), want)
	}
}
