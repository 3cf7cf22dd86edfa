# Publishes the images and packages of a pushed tag such as v1.2.3 (docs/internals/releasing.md).
#
# Names reach the scripts only through variables of the environment, so that a name cannot become a command.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

env:
  # The runner's choice, /github/home, belongs to another user than the containers' root.
  HOME: /root
  XDG_CACHE_HOME: /cache
  TAG: ${{ github.ref_name }}

jobs:
  test:
    uses: ./.github/workflows/ci.yml

  # These jobs run the build scripts of all crates, so their token can only read.
  build:
    strategy:
      matrix:
        architecture: [amd64, arm64]
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    # Images can be built only on Debian. The packages need the glibc of this release, or a newer one.
    container: debian:12
    env:
      ARCHITECTURE: ${{ matrix.architecture }}
    steps:
      - name: Install what the checkout, make and .github/start need
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates curl git jq make
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - name: Compare the tag with Cargo.toml before the long build
        run: |
          if ! grep --quiet --line-regexp --fixed-strings "version = \"${TAG#v}\"" Cargo.toml; then
            echo "::error::The tag differs from the version in Cargo.toml"
            exit 1
          fi
      - run: .github/setup
      # If this download failed inside make, the build would take Debian's Rust, which `make publish` refuses.
      - if: matrix.architecture == 'arm64'
        run: rustup target add aarch64-unknown-linux-gnu
      - run: make image ARCH="$ARCHITECTURE"
      - run: make sources ARCH="$ARCHITECTURE"
      - run: make package ARCH="$ARCHITECTURE"
      - run: .github/start "$ARCHITECTURE" /cache/cairn 9000 9002
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
        with:
          name: built-${{ matrix.architecture }}
          path: |
            /cache/cairn/image
            /cache/cairn/package
          if-no-files-found: error
          overwrite: true
          retention-days: 30

  # After a failure, run only this job again. A new build could have newer packages of Debian, and would be refused.
  publish:
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container: debian:12
    permissions:
      contents: write
      packages: write
    # Two releases at once could move `latest` backwards.
    concurrency: publish
    defaults:
      run:
        shell: bash
    steps:
      - name: Install what the checkout and the uploads need
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates curl gh git make skopeo
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - run: .github/setup
      - uses: actions/download-artifact@37930b1c2abaa49bbe596cd826c3c89aef350131 # v7.0.0
        with:
          pattern: built-*
          merge-multiple: true
          path: /cache/cairn
      - name: Compile xtask before the token is on the disk, because that runs the build scripts of crates
        run: sh xtask/bootstrap help
      - name: Push the images
        env:
          TO: ghcr.io/${{ github.repository }}
          SOURCE: ${{ github.server_url }}/${{ github.repository }}
          REGISTRY_AUTH_FILE: /root/registry-login.json
          TOKEN: ${{ github.token }}
        run: |
          printenv TOKEN | skopeo login --username "$GITHUB_ACTOR" --password-stdin ghcr.io
          unset TOKEN
          make publish | tee /root/publish.log
      - name: Make the release on GitHub
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
        run: .github/release "$TAG" "/cache/cairn/release/${TAG#v}" /root/publish.log
