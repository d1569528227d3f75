name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]

permissions:
  contents: read

env:
  RELEASE_DIRECTORY: release

jobs:
  build:
    name: files for ${{ matrix.arch }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    strategy:
      matrix:
        include:
          - { arch: x64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # The packages include this Node.
      - uses: actions/setup-node@v7
        with:
          node-version-file: .nvmrc
          check-latest: true
      - run: .ci/release check "$GITHUB_REF_NAME"
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq rpm
      - run: npm ci --engine-strict
      - run: npm test
      - run: .ci/release image
      - run: .ci/release packages
      - run: .ci/release tarball
        if: matrix.arch == 'x64'
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.arch }}
          path: release/
          if-no-files-found: error

  earlier-releases:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    env:
      # The job fails if a test is skipped for lack of a commit or of Redis.
      TEST_SKIPS: equipped
    steps:
      - uses: actions/checkout@v7
        with:
          # The tests build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version-file: .nvmrc
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq redis-server
      - run: .ci/long releases

  publish:
    needs: [build, earlier-releases]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    # Only this job may write, and it installs no dependency.
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          path: release
          merge-multiple: true
      - run: .ci/release checksums
      - run: .ci/release publish "$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
