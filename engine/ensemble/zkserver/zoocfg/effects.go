package zoocfg

import (
	"maps"
	"slices"
	"strings"
)

// IgnoredSetting is an ignored setting: a configured key that has no effect in cairn, with the
// reason.
type IgnoredSetting struct {
	Name, Why string
	// Fatal means that the setting protects data or restricts access. The server refuses to start
	// rather than ignore such a setting.
	Fatal bool
}

// ignored describes a ZooKeeper key that has no effect in cairn. A test verifies that every known
// key that is not listed in ignoredKeys does have an effect.
type ignored struct {
	why string
	// same is the value of the key that describes what cairn does anyway. If the key has this
	// value, ignoring it changes nothing, so no warning is reported. "*" matches any value.
	same string
	// fatal means that the server refuses to start rather than ignore the key
	// (IgnoredSetting.Fatal).
	fatal bool
}

const (
	ownPeers   = "cairn uses its own protocol between nodes, which connect to each other directly on the first port of each server.N line"
	ownTimes   = "cairn detects unreachable and lagging nodes automatically, so this timeout is not needed"
	ownPurge   = "old snapshots and logs are always deleted automatically by cairn"
	noJVM      = "cairn does not run on a JVM"
	noHTTPS    = "cairn's AdminServer supports only plain HTTP"
	oneDir     = "cairn keeps its transaction log with its snapshots: all data is stored under dataDir"
	ownTLS     = "nodes on the network use TLS 1.3 with keys that cairn generates, instead of ZooKeeper's quorum TLS and SASL; to admit only known keys, remove this setting, start the nodes, create an admin, and run cairn security enable"
	noRevoked  = "certificate revocation is not checked; to lock out a client, remove its CA from the trust store or delete its user"
	noKerberos = "Kerberos is not supported: clients authenticate with DIGEST-MD5 or a certificate"
	noOracle   = "oracle quorums are not supported: a quorum is always a majority of the voters"
	noMetrics  = "cairn serves metrics at GET /metrics and has no equivalent of this metrics provider option"
)

// ignoredKeys lists the ignored keys of zoo.cfg, and the ignored system properties without their
// "zookeeper." prefix. An entry that ends in a dot covers all keys that start with it.
var ignoredKeys = map[string]ignored{
	"dataLogDir":                              {why: oneDir},
	"clientPortListenBacklog":                 {why: "the operating system sets the listen backlog (net.core.somaxconn)", same: "-1"},
	"initLimit":                               {why: ownTimes},
	"syncLimit":                               {why: ownTimes},
	"electionAlg":                             {why: "cairn always elects its leader with Raft", same: "3"},
	"peerType":                                {why: "the role in a node's server.N line determines whether it is a voter (participant) or an observer", same: "*"},
	"autopurge.snapRetainCount":               {why: ownPurge},
	"autopurge.purgeInterval":                 {why: ownPurge},
	"observerMasterPort":                      {why: ownPeers},
	"connectToLearnerMasterLimit":             {why: ownPeers},
	"quorum.cnxn.threads.size":                {why: ownPeers},
	"multiAddress.reachabilityCheckEnabled":   {why: "cairn uses only the first address of a server.N line, so it does not check which addresses are reachable"},
	"multiAddress.reachabilityCheckTimeoutMs": {why: "cairn uses only the first address of a server.N line, so it does not check which addresses are reachable"},
	"syncEnabled":                             {why: "observers always write their log and snapshots to disk", same: "true"},
	"oraclePath":                              {why: noOracle},
	"jvm.pause.":                              {why: noJVM, same: "false"},
	"sslQuorum":                               {why: ownTLS, same: "false", fatal: true},
	"sslQuorumReloadCertFiles":                {why: ownTLS, same: "false"},
	"portUnification":                         {why: ownTLS, same: "false"},
	"quorum.auth.enableSasl":                  {why: ownTLS, same: "false", fatal: true},
	"quorum.auth.":                            {why: ownTLS, same: "false"},
	"metricsProvider.exportJvmInfo":           {why: noJVM, same: "*"},
	"metricsProvider.":                        {why: noMetrics},
	"forceSync":                               {why: "every acknowledged write is already flushed to disk, because cairn never skips the fsync", same: "yes"},
	"jute.maxbuffer":                          {why: "this setting works only as the JVM flag -Djute.maxbuffer, not in zoo.cfg"},
	"ssl.crl":                                 {why: noRevoked, same: "false", fatal: true},
	"ssl.ocsp":                                {why: noRevoked, same: "false", fatal: true},
	"ssl.context.supplier.class":              {why: noJVM, fatal: true},
	"ssl.authProvider":                        {why: "cairn always authenticates TLS clients in the same way as ZooKeeper's X509AuthenticationProvider", same: "x509", fatal: true},
	"ssl.sslProvider":                         {why: noJVM, same: "*"},
	"ssl.quorum.":                             {why: ownTLS},
	"ssl.":                                    {why: "this TLS setting has no equivalent in cairn"},
	"client.certReload":                       {why: "changed certificate files are always reloaded", same: "true"},
	"fips-mode":                               {why: noJVM, same: "*"},
	"serverCnxnFactory":                       {why: "cairn has a single network implementation, which also supports TLS", same: "*"},
	"sasl.":                                   {why: noKerberos},
	"kerberos.":                               {why: noKerberos},
	"security.auth_to_local":                  {why: noKerberos},
	"admin.forceHttps":                        {why: noHTTPS, same: "false", fatal: true},
	"admin.portUnification":                   {why: noHTTPS, same: "false"},
	"admin.idleTimeout":                       {why: "idle connections to the AdminServer are closed after two minutes"},
	"emulate353TTLNodes":                      {why: "TTL znodes always use the format of ZooKeeper 3.5.4 and later", same: "false"},
	"request_throttle_stall_time":             {why: "a throttled request resumes as soon as the node has capacity, instead of after a fixed delay"},
	"request_stale_connection_check":          {why: "a throttled request is always dropped if its connection has closed", same: "true"},
	"request_throttler.shutdownTimeout":       {why: "a stopping node closes its connections immediately, without waiting for throttled requests"},
	"log.":                                    {why: "cairn always writes its log messages to standard error"},
	"root.logger":                             {why: "cairn always writes its log messages to standard error"},
	"console.threshold":                       {why: "cairn always writes its log messages to standard error"},
}

// effective lists the system properties that cairn supports, without their "zookeeper." prefix.
var effective = slices.Concat([]string{
	"4lw.commands.whitelist", "DigestAuthenticationProvider.superDigest", "DigestAuthenticationProvider.digestAlg",
	"DigestAuthenticationProvider.enabled", "admin.commandURL", "admin.enableServer", "admin.restore.enabled", "admin.serverAddress",
	"admin.serverPort", "admin.snapshot.enabled", "datadir.autocreate", "enforce.auth.enabled", "enforce.auth.schemes", "enforceQuota",
	"ensembleAuthName", "extendedTypesEnabled", "flushDelay", "globalOutstandingLimit", "largeRequestMaxBytes", "largeRequestThreshold",
	"maxCnxns", "multiAddress.enabled", "nio.sessionlessCnxnTimeout", "readonlymode.enabled", "skipACL", "snapCount",
}, throttleProperties, securityProperties)

// flagsOnly lists the supported properties that are given as -D flags without a "zookeeper."
// prefix.
var flagsOnly = []string{
	"jute.maxbuffer", "readonlymode.enabled", "cairn.linearizableReads", "znode.container.checkIntervalMs", "znode.container.maxPerMinute",
	"znode.container.maxNeverUsedIntervalMs", jaasKey,
}

// Effective returns all supported keys, sorted. Properties that are given as JVM flags have the
// form "-Dname".
func Effective() []string {
	keys := slices.Clone(effective)
	for key := range maps.Keys(fileKeys) {
		if _, ok := lookupIgnored(key); !ok {
			keys = append(keys, key)
		}
	}
	keys = append(keys, "metricsProvider.httpHost", "metricsProvider.httpPort")
	for _, name := range flagsOnly {
		keys = append(keys, "-D"+name)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// Idle returns all the keys that cairn ignores, with the reasons, sorted. A name that ends in a dot
// covers all keys that start with it.
func Idle() []IgnoredSetting {
	var all []IgnoredSetting
	for _, key := range slices.Sorted(maps.Keys(ignoredKeys)) {
		all = append(all, IgnoredSetting{Name: key, Why: ignoredKeys[key].why, Fatal: ignoredKeys[key].fatal})
	}
	return all
}

// lookupIgnored returns the entry of ignoredKeys for a key, or for the key's longest listed prefix.
func lookupIgnored(key string) (ignored, bool) {
	if key == "metricsProvider.className" || key == "metricsProvider.httpHost" || key == "metricsProvider.httpPort" {
		return ignored{}, false
	}
	if e, ok := ignoredKeys[key]; ok {
		return e, true
	}
	if works(key) {
		return ignored{}, false
	}
	best := ""
	for prefix := range ignoredKeys {
		if strings.HasSuffix(prefix, ".") && strings.HasPrefix(key, prefix) && len(prefix) > len(best) {
			best = prefix
		}
	}
	return ignoredKeys[best], best != ""
}

// works reports whether cairn supports a property. authProvider.* and superUser.* are matched by
// prefix, because they take any suffix.
func works(name string) bool {
	for _, beginning := range []string{"authProvider.", "superUser."} {
		if strings.HasPrefix(name, beginning) {
			return true
		}
	}
	return slices.Contains(effective, name)
}

// noteFile adds a key of zoo.cfg to the list of ignored settings if cairn ignores it or does not
// know it.
func (l *loader) noteFile(key, value string) {
	e, ok := lookupIgnored(key)
	switch {
	case ok:
		l.note(key, value, e)
	case fileKeys[key] == nil && !works(key) && !strings.HasPrefix(key, "metricsProvider."):
		l.note(key, value, ignored{why: "cairn does not know this setting"})
	}
}

// noteFlags adds the -D flags that have no effect to the list of ignored settings. A flag without
// the "zookeeper." prefix is taken to be a JVM option, unless flagsOnly lists it.
func (l *loader) noteFlags(flags Properties) {
	for _, key := range sortedKeys(flags) {
		name, ours := strings.CutPrefix(key, propertyPrefix)
		e, ok := lookupIgnored(name)
		switch {
		case slices.Contains(flagsOnly, key), ours && works(name):
			continue
		case !ours:
			e = ignored{why: noJVM}
		case fileKeys[name] != nil:
			e = ignored{why: "this setting works only in zoo.cfg, not as a -D flag"}
		case !ok:
			e = ignored{why: "cairn does not know this setting"}
		}
		l.note("-D"+key, flags[key], e)
	}
}

func (l *loader) note(key, value string, e ignored) {
	off := strings.EqualFold(value, "false") || value == "0"
	switch {
	case e.same == "*" || e.same != "" && strings.EqualFold(e.same, value) || e.same == "" && off:
	case key == "dataLogDir" && value == l.c.DataDir:
	default:
		l.c.Ignored = append(l.c.Ignored, IgnoredSetting{Name: key, Why: e.why, Fatal: e.fatal})
	}
}
