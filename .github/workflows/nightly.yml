name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    strategy:
      fail-fast: false
      matrix:
        # The part "deployment" is missing, because it needs cgroup v1, which the hosted runners do not have.
        part: [simulation, processes, soak, slow, one_loop, arm64, portable, race, scripts, suites, clients,
          applications, packages]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      # .ci/nightly installs Debian 12's packages, whose Redis 7.0 is the old server that some tests need.
      image: golang:1.26-bookworm
      # Tests create namespaces and mount loop devices. The init process reaps the servers that tests kill.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The test of upgrades builds the newest tag.
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update -qq
          apt-get install -y -qq bzip2 iproute2
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: .ci/nightly ${{ matrix.part }}
      - name: Keep the files of failed simulation runs
        if: failure() && matrix.part == 'simulation'
        uses: actions/upload-artifact@v4
        with:
          name: simulation
          path: /tmp/troupe-sim-*
      - name: Keep the chart, the logs and the profiles of the soak test
        if: always() && matrix.part == 'soak'
        uses: actions/upload-artifact@v4
        with:
          name: soak
          path: /tmp/troupe-soak-*
