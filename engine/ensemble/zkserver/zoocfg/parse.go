package zoocfg

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path/filepath"
	"sort"
	"strconv"
	"strings"
	"time"

	"cairn/platform/plaintext"
)

// Source is where a configuration comes from.
type Source struct {
	// File is the name of zoo.cfg, for messages and for ReadFile.
	File string
	// JVMFlags holds SERVER_JVMFLAGS and JVMFLAGS in the order in which a JVM would see them. Later
	// flags override earlier ones.
	JVMFlags []string
	// ReadFile reads a whole file, like os.ReadFile. The error for a missing file must match
	// fs.ErrNotExist.
	ReadFile func(name string) ([]byte, error)
}

// Load reads and validates a configuration. Its errors use ZooKeeper's messages, prefixed with the
// file name.
func Load(src Source) (*Config, error) {
	text, err := src.ReadFile(src.File)
	if err != nil {
		return nil, fmt.Errorf("Error processing %s: %w", src.File, err) //nolint:staticcheck // ZooKeeper's message
	}
	l := loader{src: src, c: defaults(), respelled: map[string]string{}}
	shown := plaintext.Decode(text)
	l.c.File = src.File
	l.c.Text = withoutPasswords(string(shown))
	for _, flags := range src.JVMFlags {
		l.c.Properties.jvmFlags(flags)
	}
	if err := l.load(text); err != nil {
		return nil, fmt.Errorf("Error processing %s: %w", src.File, err) //nolint:staticcheck // ZooKeeper's message
	}
	return l.c, nil
}

func defaults() *Config {
	return &Config{
		Clients: Clients{
			ListenBacklog:        -1,
			MaxClientConnections: clientConnectionsDefault,
			TickTime:             tickTimeDefault * time.Millisecond,
			MinSessionTimeout:    -time.Millisecond,
			MaxSessionTimeout:    -time.Millisecond,
		},
		Ensemble:        Ensemble{ServerID: serverIDUnset, StandaloneEnabled: true},
		Upkeep:          Upkeep{SnapshotsRetained: snapshotsRetainedMin},
		MetricsProvider: metricsProviderDefault,
		Metrics:         Properties{},
		Properties:      Properties{},
	}
}

// loader is the state of one Load: the Config so far, and the values that are combined at the end.
type loader struct {
	src Source
	c   *Config

	clientPort, securePort       int // -1 when absent
	clientAddress, secureAddress string
	dynamicFile                  string
	quorumSASL, learnerSASL      bool
	serverSASL                   bool
	respelled                    map[string]string // maps a ZooKeeper key to its wrong-case spelling in the file
}

func (l *loader) load(text []byte) error {
	file, err := parseProperties(text)
	if err != nil {
		return err
	}
	l.clientPort, l.securePort = -1, -1
	l.noteFlags(l.c.Properties)
	for _, raw := range sortedKeys(file) {
		key, value := strings.TrimSpace(raw), strings.TrimSpace(file[raw])
		if err := l.set(key, value, file); err != nil {
			return withReason(err, misread(value))
		}
		if err := misread(value); err != nil {
			l.warn("%s is %q: %v", key, value, err)
		}
	}
	if err := l.combine(); err != nil {
		return err
	}
	servers := file
	if l.dynamicFile != "" {
		if servers, err = l.readDynamic(); err != nil {
			return err
		}
	}
	if err := l.setServers(servers); err != nil {
		return err
	}
	if err := l.readMyID(); err != nil {
		return err
	}
	if err := l.checkServers(); err != nil {
		return err
	}
	l.fromProperties()
	return nil
}

// misread returns an error if a value has a trailing comment or surrounding quotes. Other formats
// allow those, but in a properties file they become part of the value.
func misread(value string) error {
	switch {
	case strings.Contains(value, " #") || strings.Contains(value, "\t#"):
		return errors.New("the text after # is part of the value: put comments on their own line")
	case len(value) > 1 && (value[0] == '"' || value[0] == '\'') && value[len(value)-1] == value[0]:
		return errors.New("the quotes are part of the value: remove them")
	}
	return nil
}

func withReason(err, reason error) error {
	if reason == nil {
		return err
	}
	return fmt.Errorf("%w: %w", err, reason)
}

func sortedKeys(p Properties) []string {
	keys := make([]string, 0, len(p))
	for k := range p {
		keys = append(keys, k)
	}
	sort.Strings(keys)
	return keys
}

func (l *loader) warn(format string, args ...any) {
	l.c.Warnings = append(l.c.Warnings, fmt.Sprintf(format, args...))
}

// set applies one key of the file. A key that QuorumPeerConfig has no field for becomes a system
// property with the prefix "zookeeper.", and overrides a -D flag of the same name.
func (l *loader) set(key, value string, file Properties) error {
	if setter, ok := fileKeys[key]; ok {
		err := setter(l, value)
		if bad, ok := errors.AsType[badBoolError](err); ok {
			return fmt.Errorf("Invalid option %s for %s. Choose 'true' or 'false.'", string(bad), key) //nolint:staticcheck // ZooKeeper's message
		}
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		l.noteFile(key, value)
		return nil
	}
	isServer := strings.HasPrefix(key, "server.") || strings.HasPrefix(key, "group") || strings.HasPrefix(key, "weight")
	if isServer {
		if _, ok := file["dynamicConfigFile"]; ok {
			return fmt.Errorf("parameter: %s must be in a separate dynamic config file", key)
		}
		if !strings.HasPrefix(key, "server.") {
			l.note(key, value, ignored{why: "hierarchical quorums (groups and weights) are not supported"})
		}
		return nil
	}
	if rest, ok := strings.CutPrefix(key, "metricsProvider."); ok {
		l.c.Metrics[rest] = value
		l.noteFile(key, value)
		return nil
	}
	l.c.Properties[propertyPrefix+key] = value
	if known := otherSpelling(key); known != "" {
		l.respelled[known] = key
		l.warn("%s has no effect: keys are case-sensitive; did you mean %s?", key, known)
		return nil
	}
	l.noteFile(key, value)
	return nil
}

// combine validates the settings that depend on each other, with the order and messages of
// QuorumPeerConfig.parseProperties.
func (l *loader) combine() error {
	c := l.c
	switch {
	case !l.quorumSASL && l.serverSASL:
		return errors.New("quorum.auth.enableSasl is disabled, so cannot enable quorum.auth.serverRequireSasl")
	case !l.quorumSASL && l.learnerSASL:
		return errors.New("quorum.auth.enableSasl is disabled, so cannot enable quorum.auth.learnerRequireSasl")
	case !l.learnerSASL && l.serverSASL:
		return errors.New("quorum.auth.learnerRequireSasl is disabled, so cannot enable quorum.auth.serverRequireSasl")
	}
	if c.SnapshotsRetained < snapshotsRetainedMin {
		l.warn("Invalid autopurge.snapRetainCount: %d. Defaulting to %d", c.SnapshotsRetained, snapshotsRetainedMin)
		c.SnapshotsRetained = snapshotsRetainedMin
	}
	if c.DataDir == "" {
		if key := l.respelled["dataDir"]; key != "" {
			return fmt.Errorf("dataDir is not set: the file has %s, but keys are case-sensitive", key)
		}
		return errors.New("dataDir is not set")
	}
	if c.DataLogDir == "" {
		c.DataLogDir = c.DataDir
	}
	for i, dir := range []string{c.DataDir, c.DataLogDir} {
		if i == 1 && dir == c.DataDir {
			break
		}
		if !filepath.IsAbs(dir) && !strings.HasPrefix(dir, ".") {
			l.warn("%s is relative. Prepend ./ to indicate that you're sure!", dir)
		}
	}
	var err error
	if c.ClientAddress, err = address("client", l.clientAddress, l.clientPort); err != nil {
		return err
	}
	if c.SecureClientAddress, err = address("secureClient", l.secureAddress, l.securePort); err != nil {
		return err
	}
	if c.TickTime == 0 {
		return errors.New("tickTime is not set")
	}
	if c.TickTime < 0 {
		return fmt.Errorf("tickTime is %d, but must be positive", c.TickTime.Milliseconds())
	}
	if c.MinSessionTimeout == -time.Millisecond {
		c.MinSessionTimeout = sessionTimeoutTicksMin * c.TickTime
	}
	if c.MaxSessionTimeout == -time.Millisecond {
		c.MaxSessionTimeout = sessionTimeoutTicksMax * c.TickTime
	}
	if c.MinSessionTimeout > c.MaxSessionTimeout {
		return errors.New("minSessionTimeout must not be larger than maxSessionTimeout")
	}
	if c.MetricsProvider != metricsProviderDefault && c.MetricsProvider != metricsProviderPrometheus &&
		c.MetricsProvider != "org.apache.zookeeper.metrics.impl.NullMetricsProvider" {
		return fmt.Errorf("metrics provider class was not found: %s", c.MetricsProvider)
	}
	return nil
}

// address joins a port and an optional host. No port means no listener, and a host without a port
// is an error.
func address(name, host string, port int) (string, error) {
	if port < 0 {
		if host != "" {
			return "", fmt.Errorf("%sPortAddress is set but %sPort is not set", name, name)
		}
		return "", nil
	}
	return hostPort(host, port), nil
}

func hostPort(host string, port int) string {
	host = strings.Trim(host, "[]")
	if a, err := netip.ParseAddr(host); err == nil && a.Is6() {
		host = "[" + host + "]"
	}
	return host + ":" + strconv.Itoa(port)
}

// readDynamic reads the file that dynamicConfigFile names, which may contain only membership lines.
func (l *loader) readDynamic() (Properties, error) {
	text, err := l.src.ReadFile(l.dynamicFile)
	if err != nil {
		return nil, fmt.Errorf("Error processing %s: %w", l.dynamicFile, err) //nolint:staticcheck // ZooKeeper's message
	}
	p, err := parseProperties(text)
	if err != nil {
		return nil, fmt.Errorf("Error processing %s: %w", l.dynamicFile, err) //nolint:staticcheck // ZooKeeper's message
	}
	if _, ok := p["version"]; ok {
		return nil, errors.New("dynamic file shouldn't have version inside")
	}
	for _, key := range sortedKeys(p) {
		if !strings.HasPrefix(key, "server.") && !strings.HasPrefix(key, "group") && !strings.HasPrefix(key, "weight") {
			return nil, fmt.Errorf("Unrecognised parameter: %s", key) //nolint:staticcheck // ZooKeeper's message
		}
	}
	return p, nil
}

// readMyID reads the server id from the myid file in the data directory, ignoring surrounding
// whitespace. The file may be missing, because a standalone server does not need it.
func (l *loader) readMyID() error {
	name := filepath.Join(l.c.DataDir, "myid")
	text, err := l.src.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	text = plaintext.Decode(text)
	line, _, _ := strings.Cut(strings.TrimSpace(string(text)), "\n")
	id, err := strconv.ParseInt(strings.TrimSpace(line), 10, 64)
	if err != nil {
		if line == "" {
			return fmt.Errorf("%s is empty: it must contain this node's ID, the N of its server.N line", name)
		}
		return fmt.Errorf("serverid %.40s is not a number: %s begins with %.40q", line, name, text)
	}
	l.c.ServerID = id
	return nil
}
