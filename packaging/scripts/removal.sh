# Functions for the scripts that run before the files are removed.
#include common.sh

stop_all() {
	running_systemd || return 0
	systemctl stop cairn.service || true
	if [ -e /var/lib/cairn-tune/journal.json ]; then
		cairn tune revert || true
	fi
	systemctl stop cairn-tune.service || true
}
