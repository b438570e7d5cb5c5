name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # release.yml

permissions:
  contents: read

jobs:
  stages:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: echo "names=$(.ci/run --list | jq -Rcn '[inputs]')" >>"$GITHUB_OUTPUT"

  stage:
    name: ${{ matrix.stage }}
    needs: stages
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.stages.outputs.names) }}
    runs-on: ubuntu-latest
    timeout-minutes: 60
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
      # .ci/run takes PostgreSQL 18, Python 3.14 and actionlint from conda-forge.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          generate-run-shell: false
          micromamba-binary-path: /usr/local/bin/micromamba
          post-cleanup: none
      - run: .ci/run "$STAGE"
        env:
          STAGE: ${{ matrix.stage }}
