name: Tests

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    name: Everything that .ci/run runs (${{ matrix.shard }})
    runs-on: ubuntu-24.04
    timeout-minutes: 90 # includes the first downloads
    strategy:
      fail-fast: false
      matrix:
        shard: ["1/2", "2/2"]
    container:
      image: debian:12
      # The tests create namespaces and their own Docker engine, whose layers cannot be stored in another overlay.
      # The engine keeps them in /tmp, and buildah keeps its own in PYKBROKER_IMAGE_CACHE.
      options: --privileged --init --volume /cache --volume /tmp
    env:
      XDG_CACHE_HOME: /cache
      PYKBROKER_IMAGE_CACHE: /cache/pykbroker-image
    steps:
      - name: Install the programs that .ci/run expects
        run: |
          apt-get update
          apt-get install --yes bzip2 ca-certificates curl gcc git libc6-dev python3-venv
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0 # some tests read the last release from the history
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "25"
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: "3.10.3"
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Install a compiler for C23, which Debian 12 lacks
        run: |
          micromamba create --quiet --yes -p /opt/gcc -c conda-forge gcc=16
          echo /opt/gcc/bin >>"$GITHUB_PATH"
      - name: Run the tests
        run: |
          git config --global safe.directory '*'
          # With cgroup v2, the tests' engine can start containers only if the top group has no process of its own.
          groups=/sys/fs/cgroup
          mkdir $groups/job
          processes=$(cat $groups/cgroup.procs)
          for process in $processes; do
            echo "$process" >$groups/job/cgroup.procs || [ ! -d "/proc/$process" ]
          done
          controllers=$(cat $groups/cgroup.controllers)
          for controller in $controllers; do
            echo "+$controller" >$groups/cgroup.subtree_control
          done
          .ci/run --shard ${{ matrix.shard }}

  quick:
    name: Quick tests (${{ matrix.os }}, Python ${{ matrix.python }})
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest]
        python: ["3.14", "3.15"]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: ${{ matrix.python }}
      # With CI set, a skipped test fails the run. macOS has to skip the tests that need Linux, and 3.15 those of lz4.
      - run: python tools/dev.py test
        env:
          CI: ${{ runner.os == 'Linux' && matrix.python == '3.14' }}

  windows:
    name: Windows subset
    runs-on: windows-latest
    timeout-minutes: 20
    steps:
      - name: Keep the line ends of the test data
        run: |
          git config --global core.autocrlf false
          git config --global core.longpaths true
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - run: python tools/dev.py windows
        env:
          CI: "false"

  image:
    name: Container image
    runs-on: ubuntu-latest
    timeout-minutes: 20
    env:
      COMPOSE_FILE: tools/image/compose.yaml
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - name: Build the image and start it
        run: docker compose up --build --wait kafka
      - name: Create a topic from another container
        run: docker compose run --rm topics
      - name: Produce and consume from the host
        run: |
          pip install --constraint tools/requirements.txt .
          echo hello | pykbroker produce orders --bootstrap-server localhost:9092
          timeout 60 pykbroker consume orders --bootstrap-server localhost:9092 --from-beginning -n 1 | grep hello
      - if: always()
        run: |
          docker compose logs
          docker compose down --volumes
