# Functions for the scripts that run before the files are unpacked.
#include common.sh

# refuse_newer_data aborts the installation if this version cannot open the existing data.
refuse_newer_data() {
	format=$(sed -n 's/^format *= *\([0-9][0-9]*\).*/\1/p' "$(data_dir)/box.toml" 2>/dev/null || true)
	if [ "${format:-0}" -gt @FORMAT@ ]; then
		echo "cairn: the data in $(data_dir) has format $format, but this version knows formats up to @FORMAT@." >&2
		echo "cairn: it would fail to start, so the installation is aborted. The version that is installed stays." >&2
		exit 1
	fi
}

# is_older PID reports whether a process runs a release older than b0ad1b00. It searches the running
# binary, which may have been replaced on disk, for the name of a feature that came with that release.
# To ask the binary for its version, root would have to run a file that the service has chosen.
is_older() {
	grep -qF held-replicas "/proc/$1/exe" 2>/dev/null
	[ $? -eq 1 ]
}

# has_peers PID reports whether a process is a node of a cluster with other members. The lock that
# the node holds shows its data directory, wherever that is configured.
has_peers() {
	for descriptor in "/proc/$1/fd/"*; do
		file=$(readlink "$descriptor") || continue
		case $file in */ensemble/lock) ;; *) continue ;; esac
		member=${file%/lock}/member.json
		[ -f "$member" ] || return 1
		# Releases 1 and 2 do not list the servers there, so only a count of 1 rules peers out.
		[ "$(grep -o 'server\.[0-9]*=' "$member" | wc -l)" -ne 1 ]
		return
	done
	return 1
}

# refuse_older_member aborts the installation over a running cluster member that is too old. After
# its restart, this version would refuse the other members, and the old binary would be gone.
refuse_older_member() {
	running_systemd || return 0
	pid=$(systemctl show --property=MainPID --value cairn.service 2>/dev/null || true)
	if [ "${pid:-0}" -gt 0 ] && is_older "$pid" && has_peers "$pid"; then
		echo "cairn: this cluster member runs a release older than b0ad1b00, which cannot share a cluster with this version." >&2
		echo "cairn: install release b0ad1b00 on every node first, or stop all nodes (systemctl stop cairn) and then upgrade them." >&2
		echo "cairn: the installation is aborted. The version that is installed stays." >&2
		exit 1
	fi
}
