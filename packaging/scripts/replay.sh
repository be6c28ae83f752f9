# Functions that keep a downgrade or a removal from leaving records in a commit journal. The first
# two releases cannot replay a journal, and refuse to start beside one.

outgoing=/usr/libexec/cairn-replay
replay_unit=/etc/systemd/system/cairn.service.d/replay.conf

# keep_outgoing gives the installed binary a second name, which outlives the package's files.
keep_outgoing() {
	mkdir -p "${outgoing%/*}" && { ln -f /usr/bin/cairn "$outgoing" 2>/dev/null || cp /usr/bin/cairn "$outgoing"; }
}

forget_outgoing() { rm -f "$outgoing" "$replay_unit"; }

knows_journal() { cairn data --help 2>/dev/null | grep -q '^  replay '; }

# replay_with BINARY replays the service's journals. It fails while the node is running.
replay_with() {
	set -- "$1" data replay --config /etc/cairn/cairn.toml
	[ "$(data_dir)" = /var/lib/cairn ] || set -- "$@" --data "$(data_dir)"
	if said=$("$@" 2>&1); then
		echo "$said" | sed -n 's/.*: replayed the commit journal$/cairn: &/p'
		return 0
	fi
	case $said in
	*"is not a node's data directory"*) return 0 ;; # the service has never run
	*"a node is running"*) ;;
	*) echo "$said" >&2 ;;
	esac
	return 1
}

# replay_for_older runs after an older release has replaced the binary. A running node still uses
# its journal, and may crash while it waits for its turn to restart. The service therefore runs the
# outgoing binary before each start, until the older release has started once.
replay_for_older() {
	[ -x "$outgoing" ] || return 0
	if replay_with "$outgoing"; then
		forget_outgoing
	elif has_systemctl; then
		mkdir -p "${replay_unit%/*}"
		cat >"$replay_unit" <<UNIT
# Written during a downgrade of cairn. It removes itself once the older version has started.
[Service]
ExecStartPre=-$outgoing data replay --config /etc/cairn/cairn.toml
ExecStartPost=-+/bin/sh -c 'rm -f $outgoing $replay_unit; systemctl daemon-reload'
UNIT
		! running_systemd || systemctl daemon-reload
	else
		echo "cairn: if the node does not stop cleanly, run this before you start the older version:"
		echo "  $outgoing data replay --config /etc/cairn/cairn.toml"
	fi
}

# replay_before_removal runs after the service was stopped, because an older release may be
# installed next.
replay_before_removal() {
	replay_with cairn || echo "cairn: the commit journal was not replayed. Only this version or a newer one may be able to open the data." >&2
}
