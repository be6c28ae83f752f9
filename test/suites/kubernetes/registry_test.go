//go:build kubernetes

package kubernetes

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const (
	registry  = controlPlane + ":5000"
	mediaType = "application/vnd.oci.image."
)

// repository is set by serveRegistry. Each build has its own, because the machine of TestHold would
// otherwise keep running the image that it has pulled first.
var repository string

// descriptor refers to a blob of an OCI image.
type descriptor struct {
	MediaType   string            `json:"mediaType"`
	Digest      string            `json:"digest"`
	Size        int               `json:"size"`
	Annotations map[string]string `json:"annotations,omitempty"`
}

// readLayout returns the images of an OCI image layout by their tags.
func readLayout(t *testing.T, dir string) map[string]descriptor {
	b, err := os.ReadFile(filepath.Join(dir, "index.json"))
	must(t, err)
	var index struct{ Manifests []descriptor }
	must(t, json.Unmarshal(b, &index))
	tags := map[string]descriptor{}
	for _, d := range index.Manifests {
		tags[d.Annotations["org.opencontainers.image.ref.name"]] = d
	}
	return tags
}

// serveRegistry serves the pull part of the OCI distribution protocol until the test ends. It has
// the packaged image under its own tags and the tag "next", and a pause image made of busybox.
func serveRegistry(t *testing.T) {
	blobs := map[string]string{}
	put := func(kind, content string) descriptor {
		d := descriptor{MediaType: mediaType + kind, Digest: fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(content))), Size: len(content)}
		blobs[d.Digest] = content
		return d
	}
	files, _ := filepath.Glob(filepath.Join(packages, "image/blobs/sha256/*"))
	for _, name := range files {
		b, err := os.ReadFile(name)
		must(t, err)
		put("", string(b))
	}
	layer := put("layer.v1.tar", run(t, "tar", "-c", "-C", filepath.Join(downloads, "root/bin"), "busybox"))
	config := put("config.v1+json", fmt.Sprintf(`{"architecture":"amd64","os":"linux","rootfs":{"type":"layers","diff_ids":[%q]},
		"config":{"Entrypoint":["/busybox","sh","-c","trap exit TERM; /busybox sleep 99999999 & wait"]}}`, layer.Digest))
	manifest, err := json.Marshal(map[string]any{"schemaVersion": 2, "mediaType": mediaType + "manifest.v1+json", "config": config, "layers": []descriptor{layer}})
	must(t, err)
	packaged := readLayout(t, filepath.Join(packages, "image"))
	packaged["next"] = packaged["latest"]
	name := "cairn-" + strings.TrimPrefix(packaged["latest"].Digest, "sha256:")[:12]
	repository = registry + "/" + name
	tags := map[string]map[string]descriptor{"pause": {"latest": put("manifest.v1+json", string(manifest))}, name: packaged}

	mux := http.NewServeMux()
	mux.HandleFunc("GET /v2/{name}/{kind}/{reference}", func(w http.ResponseWriter, r *http.Request) {
		digest := r.PathValue("reference")
		if d, ok := tags[r.PathValue("name")][digest]; ok {
			digest = d.Digest
		}
		content, ok := blobs[digest]
		if !ok {
			http.NotFound(w, r)
			return
		}
		var d descriptor
		if r.PathValue("kind") == "manifests" && json.Unmarshal([]byte(content), &d) == nil {
			w.Header().Set("Content-Type", d.MediaType)
		}
		w.Header().Set("Docker-Content-Digest", digest)
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(content))
	})
	listener, err := net.Listen("tcp", registry)
	must(t, err)
	server := &http.Server{Handler: mux}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
}
