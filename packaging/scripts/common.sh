# Functions shared by all maintainer scripts. The build replaces each #include line with that file.

has_systemctl() { command -v systemctl >/dev/null; }

running_systemd() { [ -d /run/systemd/system ] && has_systemctl; }

# data_dir prints the node's data directory. `cairn data move` writes the drop-in file read here.
data_dir() {
	moved=$(sed -n 's/^Environment="CAIRN_DATA=\(.*\)"$/\1/p' /etc/systemd/system/cairn.service.d/data.conf 2>/dev/null || true)
	echo "${moved:-/var/lib/cairn}"
}

# protect_settings hides cairn.toml, which may hold passwords, from other users. It keeps an owner or
# a mode that the administrator has chosen, and spares a service that runs as another user.
protect_settings() {
	[ "$(stat -c '%U %G %a' /etc/cairn/cairn.toml 2>/dev/null)" = 'root root 644' ] || return 0
	if running_systemd; then
		case $(systemctl show --property=User --value cairn.service 2>/dev/null) in
		cairn | '') ;;
		*) return 0 ;;
		esac
	fi
	chgrp cairn /etc/cairn/cairn.toml && chmod 640 /etc/cairn/cairn.toml
}
