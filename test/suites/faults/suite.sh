# Sourced by the run scripts of this folder's suites: "root" is the repository, need installs packages, and suite
# builds a suite's program and runs it.
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)

need() { "$root/test/check/need" "$@"; }

# networks installs what gives each node a network of its own.
networks() {
	if [ "$(id -u)" -ne 0 ]; then
		echo "the nodes get network namespaces of their own: run this as root" >&2
		exit 1
	fi
	need ip iproute2
	need nft nftables
}

# suite NAME CAIRN-BINARY ARGUMENT… runs the program in the folder NAME, by the command that the array "under" holds. It
# keeps its data in STATE, where that is set, and otherwise in a folder that is left for a look only after a failure.
suite() {
	local name=$1 cairn=$2 work dir id
	shift 2
	work=$(mktemp -d "${TMPDIR:-/tmp}/cairn-$name.XXXXXX")
	(cd "$root" && CGO_ENABLED=0 go build -trimpath -o "$work/$name" "./test/suites/faults/$name")
	cp "$cairn" "$work/cairn" # a build meanwhile must not change what is run
	dir=$(realpath -m "${STATE:-$work/run}")
	mkdir -p "$dir"
	trap 'kill "${id:-}" 2>/dev/null || true' TERM INT # the program ends what it started
	"${under[@]}" "$work/$name" -cairn "$work/cairn" -dir "$dir" "$@" &
	id=$!
	if wait "$id"; then
		rm -rf "$work"
	else
		wait "$id" 2>/dev/null || true # a signal ends the first wait before the program has cleaned up
		echo "left for a look: $work${STATE:+, $dir}" >&2
		exit 1
	fi
}
under=()
