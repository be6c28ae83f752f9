# Sourced by the suites of this folder: three boxes that are one cluster, Java programs against it, and falls. A box
# falls by KILL, and the next one once every partition has all its replicas in sync again.
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
. "$root/test/suites/conformance/lib.sh"
. "$root/test/suites/conformance/kafka/reference.sh"
. "$root/test/suites/conformance/kafka/boxes.sh"
need curl curl
need java openjdk-17-jre-headless
kafka_jars

# cluster starts the boxes.
cluster() {
	local box
	boxes 3
	for box in 1 2 3; do start_box "$box"; done
	ready 1 2 3
	until_true 30 whole 1 2 3
}

# program NAME CLASSPATH CLASS ARG… starts a Java program, whose output goes to $work/NAME.out, and sets program_id.
program() {
	local name=$1 classpath=$2
	shift 2
	java -Xmx400m -XX:+UseSerialGC -Dlog4j2.level=ERROR -Dlog4j2.StatusLogger.level=OFF -cp "$classpath" "$@" >>"$work/$name.out" 2>>"$work/$name.err" &
	program_id=$!
	started+=("$program_id")
}

# fall SECONDS kills boxes in turn for that long.
fall() {
	local end=$((SECONDS + $1)) box falls=0
	while [ $SECONDS -lt $end ]; do
		for box in 1 2 3; do
			[ $SECONDS -lt $end ] || break
			until_true 120 whole 1 2 3 || { echo "not whole 2 minutes after fall $falls" && return 1; }
			sleep "${PAUSE:-3}" # clients are to get ahead between two falls
			stop_box KILL "$box"
			falls=$((falls + 1))
			sleep 1
			start_box "$box"
			ready "$box"
		done
	done
	echo "$falls falls" | tee "$work/falls"
	until_true 120 whole 1 2 3
}

# committed TOPIC SECONDS prints the values of a topic that readers of committed data see, until none has come for that long.
committed() {
	kafka_tool $t.consumer.ConsoleConsumer --bootstrap-server "$(at)" --topic "$1" --from-beginning --isolation-level read_committed \
		--timeout-ms "$(($2 * 1000))" 2>/dev/null || true # it ends by its timeout
}
