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
      - uses: actions/checkout@v4
        with:
          # The compatibility tests read earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: apt-get update -qq && apt-get install -y -qq openjdk-17-jdk-headless maven python3-venv
      - run: chown -R root . && bash .ci/run
