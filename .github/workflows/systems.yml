# The two commands of the README in a fresh clone, on each system.
name: systems
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  readme:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 40
    defaults:
      run:
        working-directory: with space
    steps:
      - uses: actions/checkout@v7
        with:
          path: with space
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - name: npm start
        run: node scripts/smoke.mjs
      - run: npm test
        env:
          # CI=true would add the tests that need Apache Kafka and other toolchains.
          CI: "false"
