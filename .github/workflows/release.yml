# Builds and smoke-tests the packages. For a version tag, it attaches them to a draft release.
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
    runs-on: ubuntu-24.04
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
          name: packages
          path: target/packages

  release:
    needs: package
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v6
        with:
          name: packages
          path: target/packages
      - run: scripts/release image
      - run: scripts/release smoke-test
      - if: github.ref_type == 'tag'
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes target/packages/*
        env:
          GH_TOKEN: ${{ github.token }}
