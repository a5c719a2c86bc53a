#!/usr/bin/env bash
# Checks that the packages of scripts/package and the changelog have a version, adds SHA256SUMS to the packages, and prints the notes of the release.
#
#   scripts/lib/prepare-release.sh VERSION DIRECTORY IMAGE
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source-path=SCRIPTDIR source=setup.sh
source "$root/scripts/lib/setup.sh"

(($# == 3)) || fail "expected VERSION, DIRECTORY and IMAGE"
version=$1
image=$3
cd "$2"
for pattern in "heatsweep_${version}_*.deb" "heatsweep-$version-*.tar.gz" "heatsweep-$version-*.whl"; do
  compgen -G "$pattern" >/dev/null || fail "no package $pattern; set CurrentExecutable.version to that of the tag"
done
changes=$(awk -v heading="## $version" '/^## / { isInside = ($0 == heading); next } isInside' "$root/.github/CHANGELOG.md")
[[ -n $changes ]] || fail ".github/CHANGELOG.md has no section '## $version'"
sha256sum heatsweep* >SHA256SUMS

cat <<NOTES
$changes

Each package has the whole program for Linux, and needs no Swift. To check a download: \`sha256sum --check --ignore-missing SHA256SUMS\`.
With one of them, a study runs on Kubernetes by \`heatsweep run STUDY --kubernetes N --image $image\`.
NOTES
