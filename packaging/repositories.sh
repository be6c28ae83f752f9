#!/usr/bin/env bash
# Builds signed apt and dnf repositories, as static files for a web server or a local directory.
# Usage: repositories.sh PACKAGES OUT           replaces OUT; stable and canary get the packages
#        repositories.sh PACKAGES OUT canary    replaces only canary
#        repositories.sh --promote OUT          gives stable the packages of canary
# CAIRN_GPG_KEY is the fingerprint of the signing key in gpg's keyring (GNUPGHOME). The public key is
# also written to OUT.
set -euo pipefail
fail() { echo "$*" >&2 && exit 1; }
[ $# -eq 2 ] || [ "$#${3:-}" = 3canary ] || fail "$(sed -n '3,5s/^# //p' "$0")"
out=$(realpath -m "$2")
key=${CAIRN_GPG_KEY:?set it to the fingerprint of the signing key: see gpg --list-secret-keys}
for tool in gpg:gnupg apt-ftparchive:apt-utils createrepo_c:createrepo-c rpmsign:rpm; do
	command -v "${tool%:*}" >/dev/null || fail "${tool%:*} is missing: install the Debian package ${tool#*:}"
done
public=$(gpg --armor --export "$key")
[ -n "$public" ] || fail "gpg has no key $key"
sign() { gpg --batch --yes --local-user "$key" --armor "$@"; }

# apt_suite SUITE DEB…
apt_suite() (
	suite=$1
	cd "$out/apt"
	rm -rf "pool/$suite" "dists/$suite"
	mkdir -p "pool/$suite"
	cp "${@:2}" "pool/$suite/"
	arches=$(for deb in "${@:2}"; do dpkg-deb --field "$deb" Architecture; done | sort -u)
	for arch in $arches; do
		dir=dists/$suite/main/binary-$arch
		mkdir -p "$dir"
		apt-ftparchive --arch "$arch" packages "pool/$suite" >"$dir/Packages"
		gzip --keep --no-name -9 "$dir/Packages"
	done
	apt-ftparchive -o APT::FTPArchive::Release::Origin=cairn -o APT::FTPArchive::Release::Label=cairn \
		-o "APT::FTPArchive::Release::Suite=$suite" -o "APT::FTPArchive::Release::Codename=$suite" \
		-o APT::FTPArchive::Release::Components=main -o APT::FTPArchive::Release::Architectures="${arches//$'\n'/ }" \
		release "dists/$suite" >Release
	mv Release "dists/$suite/"
	sign --clearsign --output "dists/$suite/InRelease" "dists/$suite/Release"
	sign --detach-sign --output "dists/$suite/Release.gpg" "dists/$suite/Release"
)

canary() {
	local dir=$out/rpm-canary
	rm -rf "$dir"
	mkdir -p "$out/apt" "$dir"
	echo "$public" >"$out/cairn.asc"
	apt_suite canary "$packages"/*.deb
	cp "$packages"/*.rpm "$dir/"
	rpmsign --define "_gpg_name $key" --define "__gpg $(command -v gpg)" --addsign "$dir"/*.rpm >/dev/null 2>&1 || fail "rpmsign cannot sign the packages" # it also prints to stderr on success
	createrepo_c --quiet "$dir"
	sign --detach-sign "$dir/repodata/repomd.xml"
}

# Stable gets the very files that the canaries have run.
promote() {
	[ -e "$out/rpm-canary/repodata/repomd.xml.asc" ] || fail "$out has no complete canary repository"
	apt_suite stable "$out"/apt/pool/canary/*.deb
	rm -rf "$out/rpm"
	cp -r "$out/rpm-canary" "$out/rpm"
}

if [ "$1" != --promote ]; then
	packages=$(realpath "$1")
	ls "$packages"/*.deb "$packages"/*.rpm >/dev/null 2>&1 || fail "$packages lacks the .deb or the .rpm files: run make packages"
	[ $# -eq 3 ] || rm -rf "$out"
	canary
fi
[ $# -eq 3 ] || promote
echo "$out: apt/, rpm/ and rpm-canary/, signed by $key; cairn.asc is the public key"
