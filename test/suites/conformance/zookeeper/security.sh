#!/bin/sh
# Has ZooKeeper's own client log in to cairn by certificates and passwords, and runs kazoo's own tests of
# TLS and SASL, each of which starts three servers.
. "$(dirname "$0")/server.sh"
cairn_binary "$@"
jars commons-cli:commons-cli:1.5.0
(cd "$root" && CGO_ENABLED=0 go build -trimpath -o "$work/rights" ./test/suites/conformance/zookeeper/rights)
mkdir "$work/keys" "$work/foreign"
"$work/rights" -keys "$work/keys"
"$work/rights" -keys "$work/foreign"
cat >"$work/jaas" <<'J'
Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_anna="secret 1" user_jörg="Schlüssel"; };
Anna { org.apache.zookeeper.server.auth.DigestLoginModule required username="anna" password="secret 1"; };
Joerg { org.apache.zookeeper.server.auth.DigestLoginModule required username="jörg" password="Schlüssel"; };
Wrong { org.apache.zookeeper.server.auth.DigestLoginModule required username="anna" password="secret 2"; };
J
secure_port=$(free_port)
more_config="secureClientPort=$secure_port
secureClientPortAddress=127.0.0.1
client.portUnification=true
ssl.keyStore.location=$work/keys/server.pem
ssl.trustStore.location=$work/keys/authority.pem
ssl.clientAuth=want
authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider"
more_flags="-Djava.security.auth.login.config=$work/jaas"
start_server "$bin" start --zoo-cfg

passed=0 failed=0
# check NAME WANT COMMAND…: the command prints a line with that text.
check() {
	name=$1 want=$2
	shift 2
	"$@" >"$work/out" 2>&1 || true
	if grep -qF -- "$want" "$work/out"; then
		passed=$((passed + 1))
		echo "ok   $name"
	else
		failed=$((failed + 1))
		echo "FAIL $name: no \"$want\" in"
		tail -n 20 "$work/out"
	fi
}
# cli PORT KEYS OPTION… -- COMMAND…: one command of zkCli, with the certificates of a folder and a name.
cli() {
	at=127.0.0.1:$1 keys=$2
	shift 2
	options=
	while [ "$1" != -- ]; do options="$options $1" && shift; done
	shift
	[ -z "$keys" ] || options="$options -Dzookeeper.client.secure=true -Dzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty
		-Dzookeeper.ssl.keyStore.location=$keys -Dzookeeper.ssl.trustStore.location=$work/keys/authority.pem"
	# shellcheck disable=SC2086 # options are words
	timeout 30 java -XX:TieredStopAtLevel=1 -Dfile.encoding=UTF-8 $options -cp "$classpath" org.apache.zookeeper.ZooKeeperMain -server "$at" -waitforconnection -timeout 5000 "$@"
}
# ZooKeeper 3.9 knows no DIGEST-MD5 in its FIPS mode, which is on.
as() { echo "-Dzookeeper.fips-mode=false -Djava.security.auth.login.config=$work/jaas -Dzookeeper.sasl.clientconfig=$1"; }
check "by a certificate" "x509: CN=alice,O=Works" cli "$secure_port" "$work/keys/alice.pem" -- whoami
check "by a certificate, at the port for all" "x509: CN=alice,O=Works" cli "$port" "$work/keys/alice.pem" -- whoami
check "in the clear, at the port for all" "ip: 127.0.0.1" cli "$port" "" -- whoami
check "by a password" "sasl: anna" cli "$port" "" $(as Anna) -- whoami
check "by a password with an ä" "sasl: jörg" cli "$port" "" $(as Joerg) -- whoami
check "by both" "sasl: anna" cli "$secure_port" "$work/keys/bob.pem" $(as Anna) -- whoami
check "wrong password" "AuthFailed" cli "$port" "" $(as Wrong) -- whoami
cli "$secure_port" "$work/foreign/alice.pem" -- whoami >"$work/out" 2>&1 || true
check "a foreign certificate" "not signed by a trusted CA" cat "$work/server.log"
stop_server

prepare_kazoo_tests

# A node without any setting, and clients as `cairn client-config` sets them up.
port=$(free_port) http=127.0.0.1:$(free_port)
"$bin" start --data "$work/own" --kafka-listen "127.0.0.1:$(free_port)" --zookeeper-listen "127.0.0.1:$port" --http-listen "$http" >"$work/server.log" 2>&1 &
server_pid=$!
tries=0
until curl -fsS "http://$http/readyz" >"$work/out" 2>&1 || [ "$tries" -gt 100 ]; do tries=$((tries + 1)) && sleep 0.1; done
echo 'correct horse' >"$work/password"
"$bin" user create anna --zookeeper --role admin --http "$http" --password-file "$work/password"
"$bin" cluster ca --http "$http" >"$work/ca.pem"
settings() { "$bin" client-config --for "$1" --user anna --http "$http" --password-file "$work/password" | sed "s/ca\.pem/$(echo "$work/ca.pem" | sed 's|/|\\/|g')/"; }
settings zkcli | sed "s/PASSWORD/correct horse/" >"$work/jaas.conf"
flags=$(sed -n "s/.*CLIENT_JVMFLAGS='\([^']*\)'.*/\1/p" "$work/jaas.conf" | sed "s|=jaas.conf|=$work/jaas.conf|")
# shellcheck disable=SC2086 # the flags are words
check "zkCli as client-config says" "sasl: anna" cli "$port" "" $flags -- whoami
{
	settings kazoo
	echo 'from kazoo.client import KazooClient'
	echo 'client = KazooClient(**settings)'
	echo 'client.start()'
	echo 'print(client.get_children("/cairn/kafka"))'
	echo 'client.stop()'
} >"$work/as-told.py"
check "kazoo as client-config says" "'brokers'" env ZOOKEEPER_PASSWORD='correct horse' "$venv/bin/python" "$work/as-told.py"
stop_server

SERVER=$bin SERVER_LOG=$work/kazoo.log PATH=$here/security:$PATH ZOOKEEPER_VERSION=3.9.5 ZOOKEEPER_CLASSPATH=none ZOOKEEPER_PORT_OFFSET=$port \
	"$venv/bin/python" -W ignore -m pytest -q -p no:cacheprovider --disable-warnings --pyargs kazoo.tests.test_sasl kazoo.tests.test_client::TestSSLClient >"$work/kazoo" 2>&1 ||
	{ tail -n 40 "$work/kazoo" "$work/kazoo.log" && failed=$((failed + 1)); }
tail -n 1 "$work/kazoo"
passed=$((passed + $(sed -n 's/^\([0-9]*\) passed.*/\1/p' "$work/kazoo" | grep . || echo 0)))
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ] && [ "$passed" -ge 15 ]
