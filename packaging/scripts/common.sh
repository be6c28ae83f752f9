# Functions of all maintainer scripts. The build puts a file in the place of its #include line.

has_systemctl() { command -v systemctl >/dev/null; }

running_systemd() { [ -d /run/systemd/system ] && has_systemctl; }

# data_dir is where the node's data are; `cairn data move` writes the file.
data_dir() {
	moved=$(sed -n 's/^Environment="CAIRN_DATA=\(.*\)"$/\1/p' /etc/systemd/system/cairn.service.d/data.conf 2>/dev/null || true)
	echo "${moved:-/var/lib/cairn}"
}
