package sitefile

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/base/limits"
	"cairn/engine/servicekit/resource"
	"cairn/engine/servicekit/route"
)

const (
	// requestBytesMax and requestValuesMax limit the JSON of a request.
	requestBytesMax  = 4 << 20
	requestValuesMax = 12 * resource.ResourcesMax
	applyTimeout     = 30 * time.Minute
	binaryType       = "application/octet-stream"
)

func (s *site) addRoutes(t *route.Table) {
	const tag = "Site file"
	route.Handle(t, route.Route{ID: "exportSite", Method: http.MethodGet, Path: "/site-file", Tag: tag, Summary: "Describe the cluster's resources, without their secrets"}, s.export)
	route.HandleDownload(t, route.Route{
		ID: "downloadSiteResource", Method: http.MethodGet, Path: "/site-file/{kind}/{name}", Tag: tag, Summary: "Download the file of a resource, such as a model",
	}, []string{binaryType}, s.download)
	route.Handle(t, route.Route{
		ID: "applySite", Method: http.MethodPost, Path: "/site-file", Tag: tag, Summary: "Compare the cluster with a site file, or apply it",
		Description: "The body is a JSON object with tables as in the export, and optionally dry_run, version, allow_loss, initial and files. " +
			"files lists the sizes of the files that directly follow the object. A refused site file also has status 200: check faults, needed_files and blocked.",
		Consumes: []string{binaryType}, BodyBytesMax: requestBytesMax + limits.ModelsBytesMax, Timeout: applyTimeout,
	}, s.post)
	s.addTextRoutes(t, tag)
}

func (s *site) export(ctx context.Context, _ *struct{}) (v1.SiteExport, error) {
	if err := s.access.Authorize(ctx); err != nil {
		return v1.SiteExport{}, err
	}
	have, err := s.read(ctx)
	if err != nil {
		return v1.SiteExport{}, err
	}
	out := v1.SiteExport{Tables: resource.Export(s.kinds(), have)}
	for _, k := range s.kinds() {
		if k.Omitted == nil {
			continue
		}
		notes, err := k.Omitted(ctx)
		if err != nil {
			return v1.SiteExport{}, unavailable(err)
		}
		out.Omitted = append(out.Omitted, notes...)
	}
	return out, nil
}

type resourcePath struct {
	Kind string `path:"kind"`
	Name string `path:"name"`
}

func (s *site) download(ctx context.Context, in *resourcePath, out *route.Download) error {
	if err := s.access.Authorize(ctx); err != nil {
		return err
	}
	have, err := s.read(ctx)
	if err != nil {
		return err
	}
	k, err := resource.Find(s.kinds(), in.Kind)
	if err != nil || k.Download == nil || have[in.Kind][in.Name] == nil {
		return route.WithStatus(http.StatusNotFound, fmt.Errorf("there is no file for %.100s/%.200s", in.Kind, in.Name))
	}
	out.Start(binaryType, in.Name)
	return k.Download(ctx, in.Name, out)
}

func (s *site) post(ctx context.Context, in *struct{ RawBody io.Reader }) (v1.SitePlan, error) {
	if err := s.access.Authorize(ctx); err != nil {
		return v1.SitePlan{}, err
	}
	return (&attempt{site: s}).receive(ctx, in.RawBody)
}

// receive reads a request with its files, and compares or applies it.
func (a *attempt) receive(ctx context.Context, body io.Reader) (v1.SitePlan, error) {
	s := a.site
	select {
	case s.serving <- struct{}{}:
		defer func() { <-s.serving }()
	case <-time.After(syncTimeout):
		return v1.SitePlan{}, route.Errorf(http.StatusServiceUnavailable, "busy", "this node is working on another site file; try again later")
	}
	q, rest, err := readRequest(body)
	if err != nil {
		return v1.SitePlan{}, err
	}
	files, err := readFiles(rest, q.Files, s.fileBytesMax)
	if err != nil {
		return v1.SitePlan{}, err
	}
	a.request = q
	return a.apply(ctx, files)
}

func readRequest(body io.Reader) (q *v1.SiteRequest, rest io.Reader, err error) {
	var text json.RawMessage
	outer := json.NewDecoder(io.LimitReader(body, requestBytesMax))
	if outer.Decode(&text) != nil { // the error might quote a secret
		return nil, nil, route.Invalid("the body must begin with a JSON object of at most %d MiB", requestBytesMax>>20)
	}
	if bytes.Count(text, []byte(",")) > requestValuesMax {
		return nil, nil, route.Invalid("the site file has more than %d values", requestValuesMax)
	}
	q = &v1.SiteRequest{}
	inner := json.NewDecoder(bytes.NewReader(text))
	inner.DisallowUnknownFields() // a misspelled dry_run must not apply the file
	if err := inner.Decode(q); err != nil {
		return nil, nil, route.Invalid("invalid request: %.200s", err.Error())
	}
	if q.Initial != "" && q.Initial != v1.InitialFirstBoot && q.Initial != v1.InitialIfUnused {
		return nil, nil, route.Invalid("initial is %.100q, want %s or %s", q.Initial, v1.InitialFirstBoot, v1.InitialIfUnused)
	}
	return q, io.MultiReader(outer.Buffered(), body), nil
}

// readFiles returns the attached files by their SHA-256.
func readFiles(body io.Reader, sizes []int64, bytesMax int64) (map[string][][]byte, error) {
	var total int64
	for _, size := range sizes {
		if total += size; size < 1 || size > limits.ModelBytesMax {
			return nil, route.Invalid("an attached file has %d bytes, want 1 to %d", size, limits.ModelBytesMax)
		}
	}
	if total > bytesMax {
		return nil, route.Invalid("this node accepts %d MiB of new models at once: store some with `cairn model upload` first", bytesMax>>20)
	}
	files := map[string][][]byte{}
	for _, size := range sizes {
		sum := sha256.New()
		file, err := resource.ReadFile(io.TeeReader(io.LimitReader(body, size), sum))
		if err != nil || file.Size() != size {
			return nil, route.Invalid("an attached file ends after %d of %d bytes", file.Size(), size)
		}
		files[hex.EncodeToString(sum.Sum(nil))] = file
	}
	// The server notices a client's disconnect, and lifts the read deadline, only at the body's end.
	_, err := io.Copy(io.Discard, body)
	return files, err
}
