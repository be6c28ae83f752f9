// Package console serves the web console, a single-page application that is a client of /api/v1.
//
// The TypeScript source is in _web, which Go's tools ignore. Its build writes the gzipped files in
// dist, which are committed, so that building cairn needs no Node.js. The files are public: they hold
// no data of the cluster.
//
// The package has no state and starts no goroutine. It must not copy a file to the heap.
package console

import (
	"compress/gzip"
	"embed"
	"fmt"
	"io"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"

	"cairn/engine/httpserver"
	"cairn/engine/servicekit/service"
)

const prefix = "/ui/"

// contentPolicy allows only the console's own files and the node's API. Trusted Types make the browser
// refuse every assignment of a string as HTML.
const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; font-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

//go:embed dist
var dist embed.FS

// Open implements service.Open.
func Open(service.Config, *service.Env) (service.Service, error) {
	return service.Service{Sections: Sections()}, nil
}

// Sections returns the HTTP routes of the web console.
func Sections() []httpserver.Section {
	return []httpserver.Section{
		{Path: prefix, Title: "the web console", For: httpserver.Public, Handler: http.HandlerFunc(serve)},
		{Path: strings.TrimSuffix(prefix, "/"), For: httpserver.Public, Handler: http.HandlerFunc(addSlash)},
	}
}

// addSlash replaces the redirect of http.ServeMux, whose absolute path would leave a reverse proxy's
// sub-path.
func addSlash(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Location", prefix[1:])
	w.WriteHeader(http.StatusFound)
}

func serve(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		h.Set("Allow", "GET, HEAD")
		http.Error(w, "this route allows only GET and HEAD", http.StatusMethodNotAllowed)
		return
	}
	name := strings.TrimPrefix(r.URL.Path, prefix)
	if name == "" {
		name = "index.html"
	}
	file, err := dist.Open("dist/" + name + ".gz")
	if err != nil {
		http.NotFound(w, r)
		return
	}
	defer func() { _ = file.Close() }()
	if err := serveFile(w, r, name, file.(io.ReadSeeker)); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// serveFile sends a gzipped file. If it returns an error, it has sent nothing.
func serveFile(w http.ResponseWriter, r *http.Request, name string, file io.ReadSeeker) error {
	tag, err := checksum(file)
	if err != nil {
		return err
	}
	h := w.Header()
	h.Set("Content-Type", contentType(name))
	h.Set("Cache-Control", "no-cache") // revalidate, so that an upgrade takes effect at once
	h.Set("Vary", "Accept-Encoding")
	if acceptsGzip(r.Header.Get("Accept-Encoding")) {
		h.Set("ETag", `"`+tag+`-gzip"`)
		h.Set("Content-Encoding", "gzip")
		http.ServeContent(w, r, "", time.Time{}, file)
		return nil
	}
	h.Set("ETag", `"`+tag+`"`)
	if strings.Contains(r.Header.Get("If-None-Match"), h.Get("ETag")) {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	plain, err := gzip.NewReader(file)
	if err != nil {
		return err
	}
	_, _ = io.Copy(w, plain) // this fails only if the client has left
	return nil
}

// checksum returns the trailer of a gzip file, which is the CRC-32 and the size of its content, and
// rewinds the file.
func checksum(file io.ReadSeeker) (string, error) {
	var trailer [8]byte
	if _, err := file.Seek(-int64(len(trailer)), io.SeekEnd); err != nil {
		return "", err
	}
	if _, err := io.ReadFull(file, trailer[:]); err != nil {
		return "", err
	}
	_, err := file.Seek(0, io.SeekStart)
	return fmt.Sprintf("%x", trailer), err
}

// acceptsGzip reports whether an Accept-Encoding header names gzip with a weight above zero.
func acceptsGzip(header string) bool {
	for item := range strings.SplitSeq(strings.ToLower(header), ",") {
		coding, parameter, _ := strings.Cut(item, ";")
		if strings.TrimSpace(coding) == "gzip" {
			weight, err := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(parameter), "q="), 64)
			return err != nil || weight > 0
		}
	}
	return false
}

// contentType does not use package mime, which would load the machine's tables into the heap.
func contentType(name string) string {
	switch path.Ext(name) {
	case ".html":
		return "text/html; charset=utf-8"
	case ".js":
		return "text/javascript; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".svg":
		return "image/svg+xml"
	case ".woff2":
		return "font/woff2"
	}
	return "text/plain; charset=utf-8"
}
