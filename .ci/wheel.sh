#!/usr/bin/env bash
# Builds the Python package of VERSION as a wheel that also installs the leasehold program.
#
#   .ci/wheel.sh PROGRAM OS_ARCH FOLDER
set -euo pipefail
(($# == 3)) || { echo "usage: $0 PROGRAM OS_ARCH FOLDER" >&2 && exit 2; }
root=$(cd "$(dirname "$0")/.." && pwd)

# The program is static, so one wheel serves glibc and musl. Go needs macOS 12.
case $2 in
linux_amd64) platform=manylinux_2_17_x86_64.musllinux_1_1_x86_64 ;;
linux_arm64) platform=manylinux_2_17_aarch64.musllinux_1_1_aarch64 ;;
darwin_amd64) platform=macosx_12_0_x86_64 ;;
darwin_arm64) platform=macosx_12_0_arm64 ;;
*) echo "wheel: platform $2 is not linux or darwin, on amd64 or arm64" >&2 && exit 2 ;;
esac

# pip replaces a package only if the version differs. Anything but a plain tag becomes a local version.
if [[ ${VERSION:?} =~ ^v?([0-9]+\.[0-9]+\.[0-9]+)$ ]]; then
	version=${BASH_REMATCH[1]}
else
	version=0+$(printf %s "$VERSION" | tr -cs '0-9A-Za-z' . | sed 's/\.$//')
fi

python=$("$root/.ci/venv.sh" "$root/clients/python/requirements-wheel.txt")/bin/python
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
umask 022
cp -R "$root/clients/python/src" "$root/LICENSE" "$work"
sed "s/^version = .*/version = \"$version\"/" "$root/clients/python/pyproject.toml" >"$work/pyproject.toml"
(cd "$work" && "$python" -m flit_core.wheel --outdir plain >/dev/null)

"$python" -m wheel unpack --dest "$work/tree" "$work"/plain/*.whl >/dev/null
tree=$(echo "$work"/tree/*)
mkdir -p "$tree/${tree##*/}.data/scripts" "$3"
install -m 755 "$1" "$tree/${tree##*/}.data/scripts/leasehold"
# `wheel pack` names the file after these tags.
metadata=$(echo "$tree"/*.dist-info/WHEEL)
{
	grep -E '^(Wheel-Version|Generator):' "$metadata"
	echo 'Root-Is-Purelib: false'
	# shellcheck disable=SC2086 # one line for each word
	printf 'Tag: py3-none-%s\n' ${platform/./ }
} >"$work/WHEEL"
mv "$work/WHEEL" "$metadata"
"$python" -m wheel pack --dest-dir "$3" "$tree"
