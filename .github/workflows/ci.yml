name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # release.yml

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: debian:12
      # The tests wait for killed processes to disappear, which needs an init process. PostgreSQL
      # and Chromium need more shared memory than Docker's default.
      options: --init --shm-size=2g
    env:
      LANG: C.UTF-8
    steps:
      # Without Git, the checkout would be an archive with no history.
      - name: Install Git
        run: |
          apt-get update --quiet=2
          apt-get install --quiet=2 --yes --no-install-recommends ca-certificates git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The tests install the released packages from their commits.
          persist-credentials: false
      # With micromamba, .ci/run also tests on conda-forge's PostgreSQL 18 and Python 3.14.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          generate-run-shell: false
          micromamba-binary-path: /usr/local/bin/micromamba
          post-cleanup: none
      - run: .ci/run
