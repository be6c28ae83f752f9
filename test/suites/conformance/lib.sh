# Shared by the suites of this folder; sourced by bash scripts with `set -euo pipefail`. A suite calls `check NAME
# COMMAND…` for each case and ends with `finish`, which prints "N passed, N failed" and fails if any case did.

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
. "$root/test/check/downloads.sh" # cache, need, maven_jars
work=$(mktemp -d "${TMPDIR:-/tmp}/cairn-conformance.XXXXXX")
passed=0
failed=0
started=() # ids of the processes that this suite has started, the only ones that it ends

cleanup() {
	local id
	for id in "${started[@]:-}"; do
		[ -z "$id" ] || { kill "$id" && wait "$id"; } 2>/dev/null || true # it ends by the signal, which is no failure
	done
	if [ "$failed" -eq 0 ]; then rm -rf "$work"; else echo "left for a look: $work" >&2; fi
	return 0
}
trap cleanup EXIT

# free_port prints a port of loopback that nobody listens on now.
free_port() {
	python3 "$root/test/suites/conformance/ports.py" "$work/port"
}

# until_true SECONDS COMMAND… polls until the command succeeds.
until_true() {
	local end=$((SECONDS + $1))
	shift
	until "$@" >/dev/null 2>&1; do
		[ "$SECONDS" -lt "$end" ] || return 1
		sleep 0.1
	done
}

# start_cairn DATA [FLAG…] starts a box on free ports and waits until it is ready. It sets kafka, zookeeper, http, cairn_id.
start_cairn() {
	local data=$1
	shift
	kafka=127.0.0.1:$(free_port)
	zookeeper=127.0.0.1:$(free_port)
	http=127.0.0.1:$(free_port)
	"$cairn" start --data "$data" --kafka-listen "$kafka" --zookeeper-listen "$zookeeper" --http-listen "$http" "$@" >>"$work/cairn.log" 2>&1 &
	cairn_id=$!
	started+=("$cairn_id")
	if ! until_true 30 curl -fsS "http://$http/readyz"; then
		echo "cairn is not ready after 30 s:" >&2
		tail -20 "$work/cairn.log" >&2
		return 1
	fi
}

# check NAME COMMAND… runs one case.
check() {
	local name=$1
	shift
	local log=$work/$(tr -c 'A-Za-z0-9\n' '_' <<<"$name").log
	if "$@" >"$log" 2>&1; then
		passed=$((passed + 1))
		echo "ok   $name"
		grep -a -E -e '--- (SKIP|FLAKY): ' "$log" || true
	else
		failed=$((failed + 1))
		echo "FAIL $name"
		tail -30 "$log" | sed 's/^/     /'
	fi
}

finish() {
	echo "$passed passed, $failed failed"
	[ "$failed" -eq 0 ]
}
