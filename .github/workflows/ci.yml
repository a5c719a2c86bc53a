name: CI

on:
  push:
    branches: [main]
    tags: ['v*']
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: swift:6.3-bookworm
      # Tests put hosts into network namespaces, and leave orphans that a first process has to reap.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
      # `scripts/lint`, `scripts/test`, and then `scripts/test --integration`.
      - run: .ci/run
      # As an archive, since names of artifacts' files cannot contain colons.
      - run: scripts/manual manual && tar --create --gzip --file manual.tar.gz manual
      - uses: actions/upload-artifact@v4
        with:
          name: manual
          path: manual.tar.gz

  package:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    # The packages need the glibc of this image or a newer one.
    container: swift:6.3-bookworm
    steps:
      - uses: actions/checkout@v4
      - run: scripts/package
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: heatsweep-packages

  install:
    needs: package
    runs-on: ubuntu-latest
    timeout-minutes: 20
    container: debian:12-slim
    strategy:
      matrix:
        kind: [deb, archive, wheel]
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          name: packages
          path: heatsweep-packages
      - run: scripts/check-package ${{ matrix.kind }} heatsweep-packages

  # Publishes the very files that `install` has tried.
  release:
    if: github.ref_type == 'tag'
    needs: [test, install]
    runs-on: ubuntu-latest
    timeout-minutes: 20
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          name: packages
          path: heatsweep-packages
      - name: Check the tag, and write the checksums and the notes
        run: |
          version=${GITHUB_REF_NAME#v}
          # Names of images are in lower case.
          image=ghcr.io/${GITHUB_REPOSITORY,,}:$version
          scripts/lib/prepare-release.sh "$version" heatsweep-packages "$image" >notes.md
          echo "IMAGE=$image" >>"$GITHUB_ENV"
      - name: Build, try and push the image
        run: |
          docker build --file cluster/kubernetes/Dockerfile --tag "$IMAGE" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" heatsweep-packages
          docker run --rm "$IMAGE" heatsweep --version
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker push "$IMAGE"
      # The last step, so that no release names a missing image.
      - run: gh release create "$GITHUB_REF_NAME" heatsweep-packages/* --verify-tag --notes-file notes.md
