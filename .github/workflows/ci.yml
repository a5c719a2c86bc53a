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
    timeout-minutes: 60
    container:
      image: swift:6.3-bookworm
      # Tests put hosts into network namespaces, and leave orphans that a first process has to reap.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
      # `scripts/test`, and then `scripts/test --integration`.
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
