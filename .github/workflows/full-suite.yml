# Runs the full test suite every night, in four shards.
name: full suite
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  shard:
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: node:26-bookworm
      # Some tests create network and mount namespaces.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          # The compatibility tests read earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version-file: test/support/go/go.mod
          cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
          environment-name: toolchains
          create-args: openjdk=25 maven python=3.15
      - run: echo "$MAMBA_ROOT_PREFIX/envs/toolchains/bin" >>"$GITHUB_PATH"
      - run: chown -R root . && bash .ci/run --all --shard ${{ matrix.shard }}/4
