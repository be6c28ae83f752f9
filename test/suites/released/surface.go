package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cairn/platform/loopback"
	"cairn/test/clients"
	"cairn/test/nodes/fleet"
)

// checkSurface compares what a user, a script or a dashboard can name: commands, flags, settings,
// pages, metrics, requests.
func (s *suite) checkSurface(ctx context.Context) error {
	wanted, err := readDifferences(differenceList, s.commit)
	if err != nil {
		return err
	}
	lines, three := commandLines(), linesOf(ensembleLines)
	help, err := s.help(ctx, s.old)
	if err != nil {
		return err
	}
	s.outcome("every released command and flag has a line that runs it", time.Now(), unwanted(help.unused(slices.Concat(lines, three)), wanted))
	for _, c := range []struct {
		name string
		look func(ctx context.Context, dir, server, tool string) (Facts, error)
	}{
		{"one node", func(ctx context.Context, dir, server, tool string) (Facts, error) {
			return s.look(ctx, dir, server, tool, lines)
		}},
		{"three servers of a zoo.cfg", func(ctx context.Context, dir, server, tool string) (Facts, error) {
			return s.lookAtThree(ctx, dir, server, tool, three)
		}},
	} {
		var was Facts
		for i, build := range []struct{ name, server, tool string }{
			{"the released build", s.old, s.old}, {"the new build", s.new, s.new}, {"the new command line beside the released build", s.old, s.new},
		} {
			began := time.Now()
			dir := filepath.Join(s.dir, fmt.Sprintf("surface-%s-%d", c.name[:3], i))
			is, err := c.look(ctx, dir, build.server, build.tool)
			if err == nil {
				err = is.write(filepath.Join(dir, "facts"))
			}
			if err != nil {
				return fmt.Errorf("%s, %s: %w", c.name, build.name, err)
			}
			if i == 0 {
				was = is
				continue
			}
			s.outcome(fmt.Sprintf("%s does what was released: %d facts of %s", build.name, len(was), c.name), began, unwanted(was.Lost(is), wanted))
		}
	}
	var stale []string
	for _, d := range wanted {
		if !d.used {
			stale = append(stale, d.text)
		}
	}
	s.outcome("every entry of differences.txt is needed", time.Now(), stale)
	return nil
}

// help reads a build's help only once, because each page costs a process.
func (s *suite) help(ctx context.Context, binary string) (_ commands, err error) {
	if s.helps[binary] == nil {
		s.helps[binary], err = readHelp(ctx, binary, s.helps[s.old])
	}
	return s.helps[binary], err
}

// look starts one node, runs the lines, and notes everything that has a name.
func (s *suite) look(ctx context.Context, dir, server, tool string, lines []string) (Facts, error) {
	f := Facts{}
	help, err := s.help(ctx, tool)
	if err != nil {
		return nil, err
	}
	help.facts(f)
	made, err := newNodes(dir, 1)
	if err != nil {
		return nil, err
	}
	node := made.(nodes)[0]
	mqtt, registry, err := addServices(node)
	if err != nil {
		return nil, err
	}
	webhook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer webhook.Close()
	if err := made.Start(ctx, server); err != nil {
		return nil, err
	}
	defer made.Kill()
	if err := os.Symlink(filepath.Dir(node.Data()), filepath.Join(dir, "node")); err != nil {
		return nil, err
	}
	env := []string{
		"CAIRN_BOOTSTRAP=" + node.Kafka, "CAIRN_SERVERS=" + node.ZooKeeper, "CAIRN_HTTP=" + node.HTTP,
		"KAFKA=" + node.Kafka, "ZOOKEEPER=" + node.ZooKeeper, "HTTP=" + node.HTTP,
		"MQTT=" + mqtt, "SCHEMAS=" + registry, "WEBHOOK=" + webhook.URL,
	}
	own := map[string]string{}
	for _, name := range []string{"KAFKA", "ZOOKEEPER", "HTTP", "LINK", "SYSLOG"} {
		if own[name], err = loopback.Address(); err != nil {
			return nil, err
		}
		env = append(env, "OWN_"+name+"="+own[name])
	}
	env = append(env, fmt.Sprintf("OWN=--kafka-listen %s --zookeeper-listen %s --http-listen %s", own["KAFKA"], own["ZOOKEEPER"], own["HTTP"]))
	if err := f.run(ctx, lines, tool, dir, env); err != nil {
		return nil, err
	}
	return f, errors.Join(readAPI(ctx, node.HTTP, f), readPages(ctx, node.HTTP, f), readWords(node.ZooKeeper, f), readInterface(ctx, made.Kafka(), "sensors", f))
}

// lookAtThree starts three servers that a zoo.cfg sets up, runs the lines, and notes the pages and
// words of a follower.
func (s *suite) lookAtThree(ctx context.Context, dir, server, tool string, lines []string) (Facts, error) {
	made, err := newEnsemble(dir, 3)
	if err != nil {
		return nil, err
	}
	if err := made.Start(ctx, server); err != nil {
		return nil, err
	}
	defer made.Kill()
	all := made.(ensemble)
	leader, err := all.Leader()
	if err != nil {
		return nil, err
	}
	others := slices.DeleteFunc(slices.Clone(all.Servers), func(s *fleet.Server) bool { return s == leader })
	line, err := memberLine(others[1])
	if err != nil {
		return nil, err
	}
	// Once per election timeout, a released leader briefly takes its followers for unreachable, and
	// refuses membership changes. The new build must not.
	attempts := "1"
	if server == s.old {
		attempts = "20"
	}
	env := []string{
		"CAIRN_SERVERS=" + others[0].Client, "CAIRN_HTTP=" + others[0].HTTP, "LINE=" + line, "ATTEMPTS=" + attempts,
		fmt.Sprintf("LEADER=%d", leader.ID), fmt.Sprintf("FOLLOWER=%d", others[0].ID), fmt.Sprintf("OTHER=%d", others[1].ID),
	}
	f := Facts{}
	if err := f.run(ctx, lines, tool, dir, env); err != nil {
		return nil, err
	}
	if err := allVote(ctx, others[0].HTTP, len(all.Servers)); err != nil {
		return nil, err
	}
	return f, errors.Join(readPages(ctx, others[0].HTTP, f), readWords(others[0].Client, f))
}

// allVote waits until the added server, which starts as an observer, is a voter on every page. The
// leader's list of observers lags the configuration by up to 100 ms, so it is checked second.
func allVote(ctx context.Context, address string, servers int) error {
	ctx, cancel := context.WithTimeout(ctx, serveMax)
	defer cancel()
	return clients.Until(ctx, func() error {
		var state struct {
			Voters    map[string]any `json:"current_config"`
			Observers []any          `json:"observers"`
		}
		for _, command := range []string{"voting_view", "observers"} {
			_, _, text, err := get(ctx, "http://"+address+"/commands/"+command)
			if err != nil {
				return err
			}
			if err := json.Unmarshal([]byte(text), &state); err != nil {
				return err
			}
		}
		if len(state.Voters) != servers || len(state.Observers) > 0 {
			return fmt.Errorf("want %d voters, have voters %v and observers %v", servers, state.Voters, state.Observers)
		}
		return nil
	})
}

// memberLine is a server's own line in its zoo.cfg.
func memberLine(s *fleet.Server) (string, error) {
	text, err := os.ReadFile(filepath.Join(s.Dir, "zoo.cfg"))
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, fmt.Sprintf("server.%d=", s.ID)) {
			return fmt.Sprintf("%s;%s", strings.TrimSpace(line), s.Client), nil
		}
	}
	return "", fmt.Errorf("the zoo.cfg of server %d does not name it", s.ID)
}
