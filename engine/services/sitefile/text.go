package sitefile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"path"
	"strings"

	v1 "cairn/engine/api"
	"cairn/engine/format/sitefile"
	"cairn/engine/servicekit/route"
)

// uploadBytesMax limits a siteUpload, which is decoded in memory.
const uploadBytesMax = 4 << 20

// siteUpload is a site file as its owner has saved it, with what it refers to.
type siteUpload struct {
	Name      string            `json:"name" maxLength:"255" doc:"The file's name, for messages."`
	Content   []byte            `json:"content"`
	Variables string            `json:"variables,omitempty" doc:"As in a file for --var-file."`
	Files     map[string][]byte `json:"files,omitempty" doc:"The referenced files, by their path or by its last element."`
	DryRun    bool              `json:"dry_run,omitempty"`
	Version   string            `json:"version,omitempty" doc:"The version of a comparison. If the changes are now others, the request fails with version_conflict."`
	AllowLoss []string          `json:"allow_loss,omitempty"`
	Adopt     bool              `json:"adopt,omitempty" doc:"Has no effect."`
}

// addTextRoutes adds the routes for clients without a parser, such as the console.
func (s *site) addTextRoutes(t *route.Table, tag string) {
	route.HandleDownload(t, route.Route{
		ID: "downloadSiteFile", Method: http.MethodGet, Path: "/site-file/text", Tag: tag,
		Summary: "Download the export as TOML",
	}, []string{binaryType}, s.exportText)
	route.Handle(t, route.Route{
		ID: "applySiteFile", Method: http.MethodPost, Path: "/site-file/text", Tag: tag,
		Summary:      "Compare the cluster with a site file in TOML, or apply it",
		Description:  "Mistakes have status 400, and each has a line of the message and an entry in details. No environment variable is set.",
		BodyBytesMax: uploadBytesMax, Timeout: applyTimeout,
	}, s.postText)
}

func (s *site) exportText(ctx context.Context, _ *struct{}, out *route.Download) error {
	exported, err := s.export(ctx, nil)
	if err != nil {
		return err
	}
	out.Start(binaryType, "site.toml")
	_, err = io.WriteString(out, sitefile.Format(exported.Tables, exported.Omitted...))
	return err
}

func (s *site) postText(ctx context.Context, in *struct{ Body siteUpload }) (plan v1.SitePlan, _ error) {
	if err := s.access.Authorize(ctx); err != nil {
		return plan, err
	}
	u := &in.Body
	f, err := u.parse()
	if err == nil {
		plan, err = f.Send(ctx, s.call, v1.SiteRequest{DryRun: u.DryRun, Version: u.Version, AllowLoss: u.AllowLoss})
	}
	if _, mistake := errors.AsType[sitefile.Error](err); mistake {
		problem := route.Invalid("%.4000s", err.Error())
		for line := range strings.SplitSeq(err.Error(), "\n") {
			problem.Details = append(problem.Details, route.ProblemDetail{Location: "body.content", Message: line})
		}
		return plan, problem
	}
	return plan, err
}

// call implements sitefile.Call without a connection.
func (s *site) call(ctx context.Context, _, _ string, body, result any) (err error) {
	*result.(*v1.SitePlan), err = s.post(ctx, &struct{ RawBody io.Reader }{bytes.NewReader(body.([]byte))})
	return err
}

// parse resolves references only among the uploaded files, never in the node's files or environment.
func (u *siteUpload) parse() (_ *sitefile.File, err error) {
	paths := map[string]string{} // by last element
	sources := sitefile.Sources{VariablesAdvice: "enter it among the variables", LookupEnv: func(string) (string, bool) { return "", false }}
	sources.ReadFile = func(name string, _ int64) ([]byte, error) {
		if content, ok := u.Files[name]; ok {
			return content, nil
		}
		// A browser tells only the last element of a path.
		last := path.Base(strings.ReplaceAll(name, `\`, "/"))
		content, ok := u.Files[last]
		if !ok {
			return nil, fmt.Errorf("%.200s is not among the uploaded files: %w", name, fs.ErrNotExist)
		}
		if other, used := paths[last]; used && other != name {
			return nil, fmt.Errorf("the uploaded file %.200s could be %.200s or %.200s; rename one of them", last, other, name)
		}
		paths[last] = name
		return content, nil
	}
	if sources.Variables, err = sitefile.ParseVariables("the variables", []byte(u.Variables)); err != nil {
		return nil, err
	}
	return sitefile.Parse(u.Name, u.Content, sources)
}
