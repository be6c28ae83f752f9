package sitefile

import (
	"context"
	"errors"
	"io/fs"

	"cairn/engine/api"
	"cairn/engine/api/client"
	"cairn/platform/appliance/firstboot"
	"cairn/platform/plaintext"
)

// LoadInitial implements firstboot.Load.
func LoadInitial(read firstboot.ReadFile) (firstboot.Send, error) {
	sources := Sources{ReadFile: read, LookupEnv: func(string) (string, bool) { return "", false }}
	content, err := read(firstboot.VariablesName, plaintext.BytesMax)
	if err == nil {
		sources.Variables, err = ParseVariables(firstboot.VariablesName, content)
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		content, err = read(firstboot.FileName, plaintext.BytesMax)
	}
	if err != nil {
		return nil, err
	}
	f, err := Parse(firstboot.FileName, content, sources)
	if err != nil {
		return nil, err
	}
	return f.sendInitial, nil
}

func (f *File) sendInitial(ctx context.Context, socket string, firstBoot bool) (outcome string, _ error) {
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
