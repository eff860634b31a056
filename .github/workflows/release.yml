# A pushed tag builds and tries a release, and publishes it after a person's approval. A manual run publishes nothing.
# The package index trusts this file by its name. tools/docs/releasing.md lists what the owner must set up.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  tag:
    name: Check the tag
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - if: github.event_name == 'push'
        run: python3 -m tools.publish check-tag "$GITHUB_REF_NAME"

  source:
    name: Sdist and pure wheel
    needs: tag
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: "3.14"
      - run: python tools/dev.py check
      - run: .venv/bin/python -m tools.dist --no-compiled
      - name: Run the tour on the sdist and on the wheel
        run: |
          .venv/bin/python -m compat_tests.tour --package dist/*.tar.gz
          .venv/bin/python -m compat_tests.tour --package dist/*-none-any.whl --build plain
      - uses: actions/upload-artifact@v7
        with:
          name: built-source
          path: dist/
          if-no-files-found: error
          overwrite: true

  wheels:
    name: Build the compiled wheel (${{ matrix.os }})
    needs: tag
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm, macos-26, windows-2025]
    steps:
      - name: Keep the line ends, and allow long paths
        run: |
          git config --global core.autocrlf false
          git config --global core.longpaths true
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: "3.14"
      - run: python tools/dev.py dist
      - uses: actions/upload-artifact@v7
        with:
          name: built-${{ matrix.os }}
          path: dist/*-abi3-*.whl
          if-no-files-found: error
          overwrite: true

  try-wheels:
    name: Try the compiled wheel (${{ matrix.os }}, Python ${{ matrix.python }})
    needs: wheels
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm, macos-26, macos-26-intel, windows-2025]
        python: ["3.14", "3.15"]
        include:
          - os: macos-26-intel
            built-on: macos-26
    steps:
      - name: Allow long paths
        run: git config --global core.longpaths true
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: ${{ matrix.python }}
      - uses: actions/download-artifact@v8
        with:
          name: built-${{ matrix.built-on || matrix.os }}
          path: dist
      - name: Install the tour's client and browser
        run: |
          python -m pip install --constraint tools/requirements.txt confluent-kafka playwright trio
          python -m playwright install --with-deps --only-shell chromium
      - name: Run the tour on the wheel
        run: python -m compat_tests.tour --package dist/*.whl

  image:
    name: Container image (${{ matrix.architecture }})
    needs: tag
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        include:
          - { architecture: amd64, os: ubuntu-24.04 }
          - { architecture: arm64, os: ubuntu-24.04-arm }
    env:
      ARCHITECTURE: ${{ matrix.architecture }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Build the image
        run: >
          docker build --platform "linux/$ARCHITECTURE" --tag "pykbroker:$ARCHITECTURE"
          --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          --file tools/image/Dockerfile .
      - uses: actions/setup-python@v7
        with:
          python-version: "3.14"
      - name: Install the tour's clients and browser
        run: |
          python -m pip install --constraint tools/requirements.txt confluent-kafka playwright trio docker pyyaml
          python -m playwright install --with-deps --only-shell chromium
      - name: Run the tour on the image
        run: python -m compat_tests.tour --image "pykbroker:$ARCHITECTURE"
        env:
          DOCKER_HOST: unix:///var/run/docker.sock
      - run: docker save --output "$ARCHITECTURE.tar" "pykbroker:$ARCHITECTURE"
      - uses: actions/upload-artifact@v7
        with:
          name: image-${{ matrix.architecture }}
          path: ${{ matrix.architecture }}.tar
          if-no-files-found: error
          overwrite: true

  files:
    name: Check that the release has exactly its files
    needs: [source, wheels]
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          pattern: built-*
          merge-multiple: true
          path: dist
      - run: python3 -m tools.publish check-files --dist dist
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: dist/
          if-no-files-found: error
          overwrite: true

  # Only this job can write. It builds and installs nothing, and each of its steps can be repeated.
  publish:
    name: Publish
    needs: [tag, source, wheels, try-wheels, image, files]
    if: github.event_name == 'push'
    environment: release
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      actions: read # the environment's reviewers
      contents: write # the release, and the reference that reserves its version
      id-token: write # trusted publishing
      packages: write # the image
    env:
      REGISTRY: ${{ vars.IMAGE_REGISTRY }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: dist
      - uses: actions/download-artifact@v8
        with:
          pattern: image-*
          merge-multiple: true
          path: images
      - name: Log in to the container registry
        run: >
          echo "$GH_TOKEN" | docker login "${REGISTRY:?set the variable IMAGE_REGISTRY as tools/docs/releasing.md describes}"
          --username "$GITHUB_ACTOR" --password-stdin
        env:
          GH_TOKEN: ${{ github.token }}
      - name: Check the approval, and reserve the version for this commit
        run: python3 -m tools.publish begin --repository "$GITHUB_REPOSITORY"
        env:
          GH_TOKEN: ${{ github.token }}
      - uses: pypa/gh-action-pypi-publish@release/v1
        with:
          packages-dir: dist
          # A re-run uploads the rest. The step before has checked that existing files are from this commit.
          skip-existing: true
      - name: Push the image, and publish the release
        run: >
          python3 -m tools.publish finish --repository "$GITHUB_REPOSITORY" --registry "$REGISTRY" --images images
        env:
          GH_TOKEN: ${{ github.token }}
