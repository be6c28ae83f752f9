package node

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"cairn/engine/base/limits"
	"cairn/engine/control/zkconfig"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/zkserver"
	"cairn/engine/ensemble/zkserver/zoocfg"
)

// three are the server lines that settings of an ensemble need beside them.
const three = "initLimit=5\nsyncLimit=5\nserver.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\n"

// effects gives each key that is said to work a value that changes something, and what must stand
// beside it, in the file or as -D.
var effects = map[string]struct{ value, file, flags string }{
	"dataDir":                        {value: "/e"},
	"clientPort":                     {value: "2182"},
	"clientPortAddress":              {value: "127.0.0.1"},
	"tickTime":                       {value: "500"},
	"minSessionTimeout":              {value: "100"},
	"maxSessionTimeout":              {value: "100000"},
	"maxClientCnxns":                 {value: "7"},
	"dynamicConfigFile":              {value: "dynamic", file: "initLimit=5\nsyncLimit=5\n"},
	"standaloneEnabled":              {value: "false", file: "initLimit=5\nsyncLimit=5\nserver.1=a:1:2\n"},
	"reconfigEnabled":                {value: "true"},
	"localSessionsEnabled":           {value: "true", file: three},
	"localSessionsUpgradingEnabled":  {value: "true"},
	"quorumListenOnAllIPs":           {value: "true", file: three},
	"cairn.linearizableReads":        {value: "true"},
	"metricsProvider.className":      {value: prometheus},
	"metricsProvider.httpHost":       {value: "127.0.0.1", file: "metricsProvider.className=" + prometheus + "\n"},
	"metricsProvider.httpPort":       {value: "7001", file: "metricsProvider.className=" + prometheus + "\n"},
	"multiAddress.enabled":           {value: "true", file: "initLimit=5\nsyncLimit=5\nserver.1=a:1:2|b:1:2\nserver.2=c:1:2\n"},
	"4lw.commands.whitelist":         {value: "ruok"},
	"admin.commandURL":               {value: "/c"},
	"admin.enableServer":             {value: "false"},
	"admin.restore.enabled":          {value: "false"},
	"admin.serverAddress":            {value: "127.0.0.1"},
	"admin.serverPort":               {value: "8081"},
	"admin.snapshot.enabled":         {value: "false"},
	"datadir.autocreate":             {value: "false"},
	"enforce.auth.enabled":           {value: "true", file: "enforce.auth.schemes=digest\n"},
	"enforce.auth.schemes":           {value: "digest", file: "enforce.auth.enabled=true\n"},
	"enforceQuota":                   {value: "true"},
	"ensembleAuthName":               {value: "e"},
	"extendedTypesEnabled":           {value: "true"},
	"flushDelay":                     {value: "5"},
	"globalOutstandingLimit":         {value: "9"},
	"largeRequestMaxBytes":           {value: "9"},
	"largeRequestThreshold":          {value: "9"},
	"maxCnxns":                       {value: "9"},
	"nio.sessionlessCnxnTimeout":     {value: "9"},
	"readonlymode.enabled":           {value: "true"},
	"skipACL":                        {value: "yes"},
	"snapCount":                      {value: "9"},
	"request_throttle_max_requests":  {value: "9"},
	"request_throttle_drop_stale":    {value: "false", file: "request_throttle_max_requests=9\nrequest_stale_latency_check=true\n"},
	"request_stale_latency_check":    {value: "true", file: "request_throttle_max_requests=9\n"},
	"throttled_op_wait_time":         {value: "9"},
	"connection_throttle_tokens":     {value: "9"},
	"connection_throttle_fill_time":  {value: "9"},
	"connection_throttle_fill_count": {value: "9"},

	"connection_throttle_freeze_time":           {value: "9"},
	"connection_throttle_drop_increase":         {value: "0.5"},
	"connection_throttle_drop_decrease":         {value: "0.5"},
	"connection_throttle_decrease_ratio":        {value: "0.5"},
	"connection_throttle_weight_enabled":        {value: "true"},
	"connection_throttle_global_session_weight": {value: "9", file: "connection_throttle_weight_enabled=true\n"},
	"connection_throttle_renew_session_weight":  {value: "9", file: "connection_throttle_weight_enabled=true\n"},
	"connection_throttle_local_session_weight":  {value: "9", file: "connection_throttle_weight_enabled=true\nlocalSessionsEnabled=true\n" + three},

	"DigestAuthenticationProvider.superDigest": {value: "super:x"},
	"DigestAuthenticationProvider.digestAlg":   {value: "SHA-256"},
	"DigestAuthenticationProvider.enabled":     {value: "false"},

	"secureClientPort":                         {value: "2281"},
	"secureClientPortAddress":                  {value: "127.0.0.1", file: "secureClientPort=2281\n"},
	"client.portUnification":                   {value: "true"},
	"ssl.keyStore.location":                    {value: "/k", file: secure},
	"ssl.keyStore.type":                        {value: "PEM", file: secure},
	"ssl.keyStore.password":                    {value: "p", file: secure},
	"ssl.keyStore.passwordPath":                {value: "/p", file: secure},
	"ssl.trustStore.location":                  {value: "/t", file: secure},
	"ssl.trustStore.type":                      {value: "PEM", file: secure},
	"ssl.trustStore.password":                  {value: "p", file: secure},
	"ssl.trustStore.passwordPath":              {value: "/p", file: secure},
	"ssl.protocol":                             {value: "TLSv1.2", file: secure},
	"ssl.enabledProtocols":                     {value: "TLSv1.2", file: secure},
	"ssl.ciphersuites":                         {value: "TLS_AES_128_GCM_SHA256", file: secure},
	"ssl.clientAuth":                           {value: "none", file: secure},
	"ssl.hostnameVerification":                 {value: "false", file: secure + "ssl.clientHostnameVerification=true\n"},
	"ssl.clientHostnameVerification":           {value: "true", file: secure},
	"authProvider.1":                           {value: "org.apache.zookeeper.server.auth.SASLAuthenticationProvider"},
	"X509AuthenticationProvider.superUser":     {value: "CN=root"},
	"SASLAuthenticationProvider.superPassword": {value: "p", flags: jaas},
	"superUser":                                {value: "anna"},
	"superUser.1":                              {value: "anna"},
	"audit.enable":                             {value: "true"},
	"allowSaslFailedClients":                   {value: "true"},
	"sessionRequireClientSASLAuth":             {value: "true"},
	"requireClientAuthScheme":                  {value: "sasl"},
	"sasl.serverconfig":                        {value: "Other", flags: jaas},
	"-Djava.security.auth.login.config":        {value: "/jaas"},

	"-Djute.maxbuffer":                         {value: "2000000"},
	"-Dreadonlymode.enabled":                   {value: "true"},
	"-Dcairn.linearizableReads":                {value: "true"},
	"-Dznode.container.checkIntervalMs":        {value: "9"},
	"-Dznode.container.maxPerMinute":           {value: "9"},
	"-Dznode.container.maxNeverUsedIntervalMs": {value: "9"},
}

const (
	secure = "secureClientPort=2281\n"
	jaas   = "-Djava.security.auth.login.config=/jaas"
)

const prometheus = "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider"

// Every key of a zoo.cfg that is not named as without effect reaches a room. What the server only
// shows does not count.
func TestEveryKeyOfZooCfgHasItsEffect(t *testing.T) {
	for _, key := range zoocfg.Effective() {
		e, ok := effects[key]
		if !ok {
			t.Errorf("%s is said to work, and no test covers it: add it to effects, or to zoocfg's idleKeys", key)
			continue
		}
		base := "dataDir=/d\nclientPort=2181\n" + e.file
		var with string
		if flag, ok := strings.CutPrefix(key, "-D"); ok {
			with = assembled(base, e.flags+" -D"+flag+"="+e.value)
		} else {
			with = assembled(base+key+"="+e.value+"\n", e.flags)
		}
		if with == assembled(base, e.flags) {
			t.Errorf("%s=%s changes nothing:\n%s", key, e.value, with)
		}
	}
	for key := range effects {
		if !slices.Contains(zoocfg.Effective(), key) {
			t.Errorf("%s is not among the keys that work", key)
		}
	}
}

// assembled is what a node is made of, or the error that the file gives.
func assembled(file, flags string) string {
	f, err := zoocfg.Load(zoocfg.Source{File: "zoo.cfg", JVMFlags: []string{flags}, ReadFile: func(name string) ([]byte, error) {
		text, ok := map[string]string{"zoo.cfg": file, "dynamic": "server.1=a:1:2\nserver.2=b:1:2\n", "/d/myid": "1", "/e/myid": "1",
			"/jaas": `Server { a.DigestLoginModule required user_super="s"; }; Other { a.DigestLoginModule required user_a="b"; };`}[name]
		if !ok {
			return nil, fs.ErrNotExist
		}
		return []byte(text), nil
	}})
	if err != nil {
		return err.Error()
	}
	var c Config
	c.TakeFile(f)
	e := ensemble.Config{Limits: limits.Derive(1 << 30).ZooKeeper}
	zkconfig.ApplyToEnsemble(&e, f)
	z := zkserver.Config{Limits: limits.Derive(1 << 30).ZooKeeper}
	zkconfig.ApplyToServer(&z, f, false)
	carry := []string{z.Admin.Properties["zookeeper.admin.snapshot.enabled"], z.Admin.Properties["zookeeper.admin.restore.enabled"]}
	words, url := z.Admin.Words, z.Admin.CommandURL
	z.Admin = zkserver.Config{}.Admin // the rest of it is shown and no more
	return fmt.Sprintf("%s %s %s %s %s\n%+v\n%+v\n%+v\n%v %s %v\n%+v %s", c.Data, c.HTTP, c.ZooKeeper.Listen, f.MetricsAddress, zkconfig.RequiredDir(f), c.Ensemble, e, z, words, url, carry, f.Security.TLS, f.SecureClientAddress)
}
