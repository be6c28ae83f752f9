# Sourced by bash, with "root" set, by suites that start virtual machines: "kernel" is Debian's, for amd64,
# guest_system makes the files that a machine boots with, and guest_packed packs them.

. "$root/test/check/downloads.sh" # cached, need
for tool in qemu-system-x86_64:qemu-system-x86 busybox:busybox-static depmod:kmod cpio:cpio; do
	need "${tool%:*}" "${tool#*:}"
done

# fetch_kernel FOLDER unpacks Debian's package, so that nothing is installed.
fetch_kernel() {
	(cd "$1" && { download_kernel || { flock /var/lib/apt apt-get update -qq && download_kernel; }; }) >"$1/log" 2>&1 &&
		dpkg-deb -x "$1"/linux-image-*.deb "$1" && rm "$1"/linux-image-*.deb || { cat "$1/log" >&2 && return 1; }
}
download_kernel() {
	apt-get download "$(apt-cache depends linux-image-amd64 | sed -n 's/.*Depends: \(linux-image-.*\)/\1/p')"
}
cached kernel-amd64 fetch_kernel
version=$(cd "$cache/kernel-amd64/lib/modules" && echo *)
kernel=$cache/kernel-amd64/boot/vmlinuz-$version

# guest_system FOLDER MODULES… fills a folder with busybox and those of the kernel's modules.
guest_system() {
	local guest=$1
	shift
	mkdir -p "$guest"/{bin,dev,proc,sys,tmp}
	(cd "$cache/kernel-amd64/lib/modules/$version" && cp -r --parents modules.* "$@" -t "$guest/tmp")
	mkdir -p "$guest/lib/modules"
	mv "$guest/tmp" "$guest/lib/modules/$version"
	mkdir "$guest/tmp"
	depmod -b "$guest" "$version" 2>/dev/null
	cp "$(command -v busybox)" "$guest/bin/busybox"
}

# guest_packed FOLDER SCRIPT FILE packs such a folder for qemu's -initrd. The machine's first process is the script.
guest_packed() {
	cp "$2" "$1/init"
	(cd "$1" && find . | cpio -o -H newc --quiet) >"$3"
}
