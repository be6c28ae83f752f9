# shellcheck shell=sh
# Functions that create the service's account. The archive's installer uses them too.

# make_user creates the user and the group. Configuration management may have created the group already.
make_user() {
	getent passwd cairn >/dev/null && return
	if getent group cairn >/dev/null; then
		group=--gid=cairn
	else
		group=--user-group
	fi
	if ! command -v systemd-sysusers >/dev/null || ! systemd-sysusers cairn.conf || ! getent passwd cairn >/dev/null; then
		useradd --system "$group" --home-dir /var/lib/cairn --no-create-home --shell /usr/sbin/nologin cairn || return
	fi
	[ "$group" = --gid=cairn ] || share_early_files || true
}

# share_early_files lets the service read the files that were written before its group existed, as
# cloud-init does. It touches only cairn.toml, the files in /etc/cairn that cairn.toml names, and those
# that belong to a site file. Other files there, such as the key of a backup, stay private.
share_early_files() {
	settings=/etc/cairn/cairn.toml
	[ -f "$settings" ] || return 0
	share "$settings" o=
	sed -n "s|^[[:space:]]*\([^#=[:space:]]*\)[[:space:]]*=[[:space:]]*[\"']\(/etc/cairn/[^\"']*\)[\"'].*|\1 \2|p" "$settings" |
		while read -r key file; do
			[ -f "$file" ] || continue
			case $key in
			site-file)
				for part in "${file##*/}" site-variables.toml secrets models steps; do share "${file%/*}/$part" o=; done
				;;
			*secret-file | *password-file) share "$file" o= ;;
			*) share "$file" o-w ;;
			esac
		done
}

# share PATH MODE gives the group cairn what root owns at and below a path, and the way to it.
# It skips links, hard ones too, which could lead to a file elsewhere.
share() {
	case $1 in */..*) return 0 ;; esac
	[ -e "$1" ] || return 0
	find "$1" ! -type l \( -type d -o -links 1 \) -user root -group root -exec chgrp cairn {} \; -exec chmod "g=rX,$2" {} \;
	parent=${1%/*}
	while [ "$parent" != /etc ]; do
		find "$parent" -maxdepth 0 -type d -user root -group root ! -perm -o=x -exec chgrp cairn {} \; -exec chmod g=x {} \;
		parent=${parent%/*}
	done
}
