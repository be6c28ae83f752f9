#!/bin/sh
# Gives cairn and a real ZooKeeper the same random requests about ACLs, and compares all answers and
# their audit logs.
# Usage: rights.sh CAIRN_BINARY [STEPS [SEED]]; RIGHTS_CONFIG has more lines for both zoo.cfg
. "$(dirname "$0")/server.sh"
cairn_binary "$@"
jars commons-cli:commons-cli:1.5.0 io.dropwizard.metrics:metrics-core:4.1.12.1 org.xerial.snappy:snappy-java:1.1.10.5 org.slf4j:slf4j-simple:2.0.13
(cd "$root" && CGO_ENABLED=0 go build -trimpath -o "$work/rights" ./test/suites/conformance/zookeeper/rights)
mkdir "$work/keys"
"$work/rights" -keys "$work/keys"
cat >"$work/jaas" <<'J'
Server {
	org.apache.zookeeper.server.auth.DigestLoginModule required
	user_anna="secret 1" user_boss="secret 2" user_carl="secret 3" user_dora="secret 4";
};
J
secure() {
	secure_port=$(free_port)
	more_config="serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory
secureClientPort=$secure_port
secureClientPortAddress=127.0.0.1
maxClientCnxns=0
ssl.keyStore.location=$work/keys/server.pem
ssl.trustStore.location=$work/keys/authority.pem
ssl.clientAuth=want
authProvider.sasl=org.apache.zookeeper.server.auth.SASLAuthenticationProvider
authProvider.x509=org.apache.zookeeper.server.auth.X509AuthenticationProvider
X509AuthenticationProvider.superUser=CN=root
superUser=boss
audit.enable=true
${RIGHTS_CONFIG:-}"
}
more_flags="-Djava.security.auth.login.config=$work/jaas"

reference() {
	# shellcheck disable=SC2086 # the flags are words, as zkServer.sh has them
	exec java -Xmx256m $SERVER_JVMFLAGS -cp "$classpath" org.apache.zookeeper.server.quorum.QuorumPeerMain "$1"
}
secure
data=$work/data-1
start_server reference
first="$port $secure_port" first_pid=$server_pid
server_pid=
trap 'kill "$first_pid" 2>/dev/null || true; wait "$first_pid" 2>/dev/null || true; finish' EXIT
secure
data=$work/data-2
mv "$work/server.log" "$work/first.log" # it goes on in it
start_server "$bin" start --zoo-cfg
# shellcheck disable=SC2086 # the ports are words
"$work/rights" -keys "$work/keys" -steps "${2:-2000}" ${3:+-seed "$3"} $first "$port" "$secure_port" &&
	python3 "$here/rights/audit.py" "$work/first.log" "$work/server.log" || {
	echo "0 passed, 1 failed"
	exit 1
}
echo "2 passed, 0 failed"
