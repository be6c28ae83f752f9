#!/usr/bin/env bash
# Builds signed apt and dnf repositories, as static files for a web server or a local directory.
# Usage: repositories.sh PACKAGES OUT
# CAIRN_GPG_KEY is the fingerprint of the signing key in gpg's keyring (GNUPGHOME). The public key is
# also written to OUT.
set -euo pipefail
packages=$(realpath "${1:?usage: repositories.sh PACKAGES OUT}") out=$(realpath -m "${2:?usage: repositories.sh PACKAGES OUT}")
key=${CAIRN_GPG_KEY:?set it to the fingerprint of the signing key: see gpg --list-secret-keys}
for tool in gpg:gnupg apt-ftparchive:apt-utils createrepo_c:createrepo-c rpmsign:rpm; do
	command -v "${tool%:*}" >/dev/null || { echo "${tool%:*} is missing: install the Debian package ${tool#*:}" >&2 && exit 1; }
done
rm -rf "$out"
mkdir -p "$out/apt/pool" "$out/rpm"
gpg --armor --export "$key" >"$out/cairn.asc"
[ -s "$out/cairn.asc" ] || { echo "gpg has no key $key" >&2 && exit 1; }
sign() { gpg --batch --yes --local-user "$key" --armor "$@"; }

cp "$packages"/*.deb "$out/apt/pool/"
cd "$out/apt"
arches=$(for deb in pool/*.deb; do dpkg-deb --field "$deb" Architecture; done | sort -u)
for arch in $arches; do
	dir=dists/stable/main/binary-$arch
	mkdir -p "$dir"
	apt-ftparchive --arch "$arch" packages pool >"$dir/Packages"
	gzip --keep --no-name -9 "$dir/Packages"
done
apt-ftparchive -o APT::FTPArchive::Release::Origin=cairn -o APT::FTPArchive::Release::Label=cairn \
	-o APT::FTPArchive::Release::Suite=stable -o APT::FTPArchive::Release::Codename=stable \
	-o APT::FTPArchive::Release::Components=main -o APT::FTPArchive::Release::Architectures="$(echo $arches)" \
	release dists/stable >Release
mv Release dists/stable/
sign --clearsign --output dists/stable/InRelease dists/stable/Release
sign --detach-sign --output dists/stable/Release.gpg dists/stable/Release

cp "$packages"/*.rpm "$out/rpm/"
rpmsign --define "_gpg_name $key" --define "__gpg $(command -v gpg)" --addsign "$out"/rpm/*.rpm >/dev/null 2>&1 || { echo "rpmsign cannot sign the packages" >&2 && exit 1; } # it also prints to stderr on success
createrepo_c --quiet "$out/rpm"
sign --detach-sign "$out/rpm/repodata/repomd.xml"
echo "$out: apt/ and rpm/, signed by $key; cairn.asc is the public key"
