# Builds and smoke-tests the packages for x86-64 and Arm, and follows the README on macOS.
# For a version tag, it attaches the packages to a draft release.
# The logic is in scripts/package and scripts/release, which also run locally.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  package:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    # Packages need the glibc of the system that built them, and the container image is based on Debian 12.
    container: rust:1.95-bookworm
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - if: github.ref_type == 'tag'
        run: scripts/release check-tag "$GITHUB_REF_NAME"
      - run: apt-get update && apt-get install --yes python3-pip python3-venv
      - run: scripts/setup
      - run: just package
      - uses: actions/upload-artifact@v5
        with:
          name: packages-${{ matrix.runner }}
          path: target/packages

  smoke-test:
    needs: package
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v6
        with:
          name: packages-${{ matrix.runner }}
          path: target/packages
      - run: scripts/release image
      - run: scripts/release smoke-test
      - uses: actions/upload-artifact@v5
        with:
          name: tested-${{ matrix.runner }}
          path: target/packages/millrace*

  # macOS has no packages, so a release does not wait for this job.
  macos:
    runs-on: macos-15
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - uses: actions/setup-go@v6
        with:
          go-version: "1.24"
          cache: false
      - run: rustup default 1.95
      - run: scripts/setup --quick-tests
      - run: just demo
      - run: just install
      # The README's test needs `timeout` and `psql`. The steps above must work without GNU's tools.
      - run: |
          brew install coreutils libpq
          echo "$(brew --prefix libpq)/bin" >>"$GITHUB_PATH"
      - run: just retest --filterset 'package(millrace-os) | test(the_readme_works)'

  release:
    if: github.ref_type == 'tag'
    needs: smoke-test
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v6
        with:
          pattern: tested-*
          merge-multiple: true
          path: target/packages
      - run: scripts/release checksums
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes target/packages/*
        env:
          GH_TOKEN: ${{ github.token }}
