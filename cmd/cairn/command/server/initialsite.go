package server

import (
	"context"
	"errors"
	"io/fs"

	"cairn/engine/api"
	"cairn/engine/api/client"
	"cairn/engine/format/sitefile"
	"cairn/platform/appliance/firstboot"
	"cairn/platform/plaintext"
)

// LoadInitialSite implements firstboot.Load.
func LoadInitialSite(read firstboot.ReadFile) (firstboot.Send, error) {
	sources := sitefile.Sources{ReadFile: read, LookupEnv: func(string) (string, bool) { return "", false }}
	content, err := read(firstboot.VariablesName, plaintext.BytesMax)
	if err == nil {
		sources.Variables, err = sitefile.ParseVariables(firstboot.VariablesName, content)
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		content, err = read(firstboot.FileName, plaintext.BytesMax)
	}
	if err != nil {
		return nil, err
	}
	f, err := sitefile.Parse(firstboot.FileName, content, sources)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, socket string, firstBoot bool) (string, error) {
		return sendInitialSite(ctx, f, socket, firstBoot)
	}, nil
}

func sendInitialSite(ctx context.Context, f *sitefile.File, socket string, firstBoot bool) (outcome string, _ error) {
	node, err := client.New(client.Config{Socket: socket})
	if err != nil {
		return "", err
	}
	q := api.SiteRequest{Initial: api.InitialIfUnused}
	if firstBoot {
		q.Initial = api.InitialFirstBoot
	}
	plan, err := f.Send(ctx, node.Do, q)
	if plan.Skipped != "" {
		return "wiped the site file without applying it, because " + plan.Skipped, err
	}
	return "applied and wiped the site file", err
}
