# Functions shared by all maintainer scripts. The build replaces each #include line with that file.

has_systemctl() { command -v systemctl >/dev/null; }

running_systemd() { [ -d /run/systemd/system ] && has_systemctl; }

# data_dir prints the node's data directory. `cairn data move` writes the drop-in file read here.
data_dir() {
	moved=$(sed -n 's/^Environment="CAIRN_DATA=\(.*\)"$/\1/p' /etc/systemd/system/cairn.service.d/data.conf 2>/dev/null || true)
	echo "${moved:-/var/lib/cairn}"
}
