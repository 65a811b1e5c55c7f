# Runs the gate for every pull request, and for every push to main.
name: gate
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  gate:
    runs-on: ubuntu-latest
    timeout-minutes: 45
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
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
          environment-name: toolchains
          create-args: openjdk=25 maven python=3.15
      - run: echo "$MAMBA_ROOT_PREFIX/envs/toolchains/bin" >>"$GITHUB_PATH"
      - run: chown -R root . && bash .ci/run
