#!/bin/sh
# Runs the checks of ensemble/, for each client against an ensemble of its own. kazoo, go-zookeeper
# and ZooKeeper's own client get three voters and an observer. Curator gets three voters whose files
# have plain server lines.
# Without a binary (ensemble.sh reference) the servers are ZooKeeper's, of which 3.9.5 fails two
# checks. Read-only-and-back: it opens sessions without a majority only where
# localSessionsEnabled=true (ZOOKEEPER-1147). A frozen leader: its followers close their clients.
# ENSEMBLE_CLIENTS names some of "kazoo gozookeeper java curator"; ENSEMBLE_CHECKS some of the checks.
. "$(dirname "$0")/server.sh"
[ "${1:-}" = reference ] || cairn_binary "$@"
clients=${ENSEMBLE_CLIENTS:-kazoo gozookeeper java curator}

prepare_gozookeeper() {
	(cd "$root" && CGO_ENABLED=0 go build -trimpath -o "$work/gozookeeper" ./test/suites/conformance/zookeeper/ensemble/gozookeeper)
}

prepare_java() {
	need javac openjdk-17-jdk-headless
	jars commons-cli:commons-cli:1.5.0
	java_classpath=$work/classes:$classpath
	mkdir -p "$work/classes"
	javac -nowarn -d "$work/classes" -cp "$classpath" "$here"/ensemble/java/*.java
}

prepare_curator() {
	need javac openjdk-17-jdk-headless
	jars commons-cli:commons-cli:1.5.0 org.apache.curator:curator-recipes:5.9.0
	curator_classpath=$work/classes:$classpath
	mkdir -p "$work/classes"
	javac -nowarn -d "$work/classes" -cp "$curator_classpath" -sourcepath "$here/ensemble/java" "$here"/ensemble/curator/*.java
}

# command CLIENT: sets "program", which is what it is started as.
command_of() {
	case $1 in
	kazoo) program="$venv/bin/python $here/ensemble/kazoo/main.py" ;;
	gozookeeper) program=$work/gozookeeper ;;
	java) program="java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp $java_classpath Ensemble" ;;
	curator) program="java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp $curator_classpath Curator" ;;
	esac
}

if [ "${1:-}" = reference ]; then
	jars commons-cli:commons-cli:1.5.0 io.dropwizard.metrics:metrics-core:4.1.12.1 org.xerial.snappy:snappy-java:1.1.10.5
	printf 'exec java -Xmx192m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 $SERVER_JVMFLAGS -cp %s org.apache.zookeeper.server.quorum.QuorumPeerMain "$1"\n' "$classpath" >"$work/server"
	server="sh $work/server"
else
	server="$bin start --zoo-cfg"
fi
for client in $clients; do
	"prepare_$client"
done

failed=0
: >"$work/results"
for client in $clients; do
	mkdir "$work/servers-$client"
	command_of "$client"
	plain=0 status=0
	[ "$client" != curator ] || plain=1
	# The server's place: stop_server ends it, and with it what it started, when this script is told to end.
	# shellcheck disable=SC2086 # program and checks are words
	ENSEMBLE_PLAIN=$plain python3 "$here/ensemble/servers.py" "$work/servers-$client" "$server" $program ${ENSEMBLE_CHECKS:-} >"$work/$client.out" 2>"$work/$client.err" &
	server_pid=$!
	wait "$server_pid" || status=$?
	server_pid=
	cat "$work/$client.out"
	if [ "$status" -ne 0 ]; then
		failed=1
		grep -v SLF4J "$work/$client.err" | tail -n 40 >&2 || true
	fi
	cat "$work/$client.out" >>"$work/results"
done
passed_count=$(grep -c '^ok ' "$work/results" || true)
failed_count=$(grep -c '^FAIL ' "$work/results" || true)
echo "$passed_count passed, $failed_count failed"
[ "$failed" -eq 0 ] && [ "$failed_count" -eq 0 ] && [ "$passed_count" -gt 0 ]
