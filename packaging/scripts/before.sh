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
