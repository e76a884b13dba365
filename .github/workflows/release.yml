# Builds a release when a tag such as v0.1.0 is pushed, and publishes it. Started by hand, it only builds.
#
# Permissions: the build may read the repository; only the last job, which runs none of its code, may write a release.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          persist-credentials: false
      - name: Rust
        run: |
          rustup update stable --no-self-update
          rustup default stable
      - name: Tools for Linux
        if: runner.os == 'Linux'
        run: |
          sudo apt-get update -qq
          sudo apt-get install -y -qq --no-install-recommends musl-tools
          rustup target add "$(uname -m)-unknown-linux-musl"
          cargo install --locked cargo-deb
      - name: Binary, and on Linux the Debian package and the image
        run: ci/release
      - name: The tag names this version
        if: github.ref_type == 'tag'
        run: ls dist/partita-"${GITHUB_REF_NAME#v}"-*.tar.gz
      - name: It installs from its packages and from Git
        if: runner.os == 'Linux'
        run: ci/install-test
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: ${{ matrix.runner }}
          path: dist
          if-no-files-found: error

  publish:
    if: github.ref_type == 'tag'
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          path: dist
          merge-multiple: true
      - name: Checksums
        working-directory: dist
        run: |
          sums=$(sha256sum -- *)
          tee SHA256SUMS <<<"$sums"
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --generate-notes dist/*
