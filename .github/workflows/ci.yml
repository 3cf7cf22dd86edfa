# Runs `.ci/run` on each push and pull request, and before each release (docs/internals/releasing.md).
name: CI

on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container:
      # The tests install Debian's packages, as root.
      image: debian:12
      # Tests wait for orphaned processes to end, so an init must reap them. Some mount file systems or make namespaces,
      # and would be skipped without the privileges.
      options: --init --privileged --shm-size=2g --sysctl net.ipv6.conf.all.disable_ipv6=0
      volumes:
        - /usr/local/lib/android:/runner/android
        - /usr/share/dotnet:/runner/dotnet
    env:
      # The runner's choice, /github/home, belongs to another user.
      HOME: /root
      LANG: C.UTF-8
    steps:
      - name: Make room, because a runner promises only 14 GB of disk
        run: find /runner/android /runner/dotnet -mindepth 1 -delete
      - name: Install what the checkout and make need
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates curl git make
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - run: .github/setup
      - run: .ci/run
