package services_test

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
)

// fetch sends a request to node 1 without credentials, and neither follows redirects nor decompresses.
// The headers are pairs of a name and a value.
func (c *cluster) fetch(method, path string, headers ...string) (int, http.Header, []byte) {
	c.t.Helper()
	r := must(http.NewRequestWithContext(c.t.Context(), method, "http://"+c.node(1).Addresses()["http"].String()+path, nil))(c.t)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	response, err := (&http.Transport{DisableCompression: true, DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		c.t.Fatal(err)
	}
	defer response.Body.Close()
	return response.StatusCode, response.Header, must(io.ReadAll(response.Body))(c.t)
}

func TestConsoleFilesArePublicInBothEncodings(t *testing.T) {
	c := securedCluster(t)
	_, _, index := c.fetch("GET", "/ui/")
	names := []string{"", "licenses.txt"}
	for _, link := range regexp.MustCompile(`(?:src|href)="([^"]+)"`).FindAllSubmatch(index, -1) {
		names = append(names, string(link[1]))
	}
	if len(names) < 4 {
		t.Fatalf("the page links to no script or style sheet:\n%s", index)
	}
	for _, name := range names {
		path := "/ui/" + name
		status, plainHeader, plain := c.fetch("GET", path, "Accept-Encoding", "br, gzip;q=0")
		if status != 200 || plainHeader.Get("Content-Encoding") != "" || len(plain) == 0 {
			t.Fatalf("%s without gzip: status %d, %v", path, status, plainHeader)
		}
		_, header, packed := c.fetch("GET", path, "Accept-Encoding", "deflate, GZIP; q=0.5")
		if unpacked := must(io.ReadAll(must(gzip.NewReader(bytes.NewReader(packed)))(t)))(t); !bytes.Equal(unpacked, plain) {
			t.Errorf("%s differs between the encodings", path)
		}
		policy := header.Get("Content-Security-Policy")
		if !strings.Contains(policy, "frame-ancestors 'none'") || strings.Contains(policy, "unsafe") || header.Get("X-Content-Type-Options") != "nosniff" {
			t.Errorf("%s has the headers %v", path, header)
		}
		for encoding, tag := range map[string]string{"gzip": header.Get("ETag"), "identity": plainHeader.Get("ETag")} {
			if status, _, _ := c.fetch("GET", path, "Accept-Encoding", encoding, "If-None-Match", tag); status != 304 {
				t.Errorf("%s as %s with its ETag: status %d", path, encoding, status)
			}
			if status, _, _ := c.fetch("GET", path, "Accept-Encoding", encoding, "If-None-Match", `"older"`); status != 200 {
				t.Errorf("%s as %s with another ETag: status %d", path, encoding, status)
			}
		}
	}
	for _, path := range []string{"/ui/missing.js", "/ui/app.js.gz", "/ui/%2e%2e/console.go"} {
		if status, _, _ := c.fetch("GET", path); status == 200 {
			t.Errorf("%s exists", path)
		}
	}
	if status, _, _ := c.fetch("POST", "/ui/"); status != 405 {
		t.Errorf("POST: status %d", status)
	}
}

func TestOnlyBrowsersAreRedirectedToTheConsole(t *testing.T) {
	c := securedCluster(t)
	for _, path := range []string{"/", "/ui"} {
		if status, header, _ := c.fetch("GET", path, "Accept", "text/html,*/*;q=0.8", "Accept-Language", "en"); status != 302 || header.Get("Location") != "ui/" {
			t.Errorf("a browser at %s: status %d, Location %q", path, status, header.Get("Location"))
		}
	}
	// Java's HttpURLConnection accepts HTML by default.
	for _, accept := range []string{"*/*", "text/html, image/gif, image/jpeg, */*; q=0.2"} {
		if status, _, body := c.fetch("GET", "/", "Accept", accept); status != 200 || !bytes.Contains(body, []byte("/metrics")) {
			t.Errorf("a program that accepts %s: status %d, %q", accept, status, body)
		}
	}
}
