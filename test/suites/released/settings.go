package main

import (
	"context"
	_ "embed" // the files
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"cairn/platform/loopback"
	"cairn/test/clients"
	"cairn/test/nodes/box"
	"cairn/test/nodes/process"
)

var (
	//go:embed settings.toml
	settingsTOML string
	//go:embed settings-1fd5b15.toml
	secondReleaseTOML string
	//go:embed settings-1fd5b15.cfg
	secondReleaseCfg string
	//go:embed settings.cfg
	settingsCfg string
)

// checkSettings starts the released build with settings that it accepts, and then the new one on
// the same data. A setting that the new build cannot honour must not leave a machine down.
func (s *suite) checkSettings(ctx context.Context) error {
	files := map[string]string{"cairn.toml": settingsTOML, "zoo.cfg": settingsCfg}
	if s.atLeast(secondRelease) {
		files["cairn.toml"], files["zoo.cfg"] = secondReleaseTOML, secondReleaseCfg
	}
	for name, file := range files {
		began := time.Now()
		dir := filepath.Join(s.dir, "settings-"+name)
		node, err := configured(dir, name, file)
		if err != nil {
			return err
		}
		if err := node.start(ctx, s.old); err != nil {
			return fmt.Errorf("the released build with %s: %w", name, err)
		}
		node.Kill()
		var faults []string
		if err := node.start(ctx, s.new); err != nil {
			faults = append(faults, err.Error())
		}
		node.Kill()
		s.outcome("the new build starts with a released "+name+" on released data", began, faults)
	}
	return nil
}

// configuredNode is a node that a file sets up.
type configuredNode struct {
	process.Process
	log, http string
	args      []string
}

// configured writes the file with free addresses in it.
func configured(dir, name, file string) (*configuredNode, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	free := map[string]string{}
	for _, what := range []string{"KAFKA", "ZOOKEEPER", "HTTP", "OWN", "LINK"} {
		address, err := loopback.Address()
		if err != nil {
			return nil, err
		}
		free[what] = address
	}
	config := filepath.Join(dir, name)
	n := &configuredNode{log: filepath.Join(dir, "log"), http: free["HTTP"]}
	values := []string{"{DATA}", dir, "{KAFKA}", free["KAFKA"], "{LINK}", free["LINK"]}
	if name == "zoo.cfg" {
		n.args = []string{"start", "--zoo-cfg", config}
		for _, what := range []string{"ZOOKEEPER", "HTTP"} {
			values = append(values, "{"+what+"}", free[what][strings.LastIndexByte(free[what], ':')+1:])
		}
	} else {
		n.args = []string{
			"start", "--config", config, "--data", filepath.Join(dir, "data"), "--kafka-listen", free["OWN"], "--zookeeper-listen", free["ZOOKEEPER"], "--http-listen", free["HTTP"],
		}
	}
	return n, os.WriteFile(config, []byte(strings.NewReplacer(values...).Replace(file)), 0o644)
}

// start starts a build and waits until it serves.
func (n *configuredNode) start(ctx context.Context, binary string) error {
	if err := n.Start(n.log, nil, append([]string{binary}, n.args...)...); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, serveMax)
	defer cancel()
	ended := errors.New("it does not serve")
	return clients.Until(ctx, func() error {
		select {
		case <-n.Ended():
			cancel()
			return fmt.Errorf("it has ended: %w", n.Exit())
		default:
		}
		if box.Ready(n.http) {
			return nil
		}
		return ended
	})
}
