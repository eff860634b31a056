# Builds and tests the files of a release, and keeps them as artifacts. It publishes nothing: see tools/README.md.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  source:
    name: Sdist, pure wheel, jar and npm tarball
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: "3.11"
      - run: python tools/dev.py check
      - run: .venv/bin/python -m tools.dist --no-compiled
      - name: Install the sdist and the wheel, and serve a record with each
        run: |
          .venv/bin/python -m compat_tests.install.installing records dist/*.tar.gz
          .venv/bin/python -m compat_tests.install.installing plain dist/*-none-any.whl
      - uses: actions/upload-artifact@v4
        with:
          name: source
          path: dist/
          if-no-files-found: error

  wheels:
    name: Compiled wheels (${{ matrix.os }}, Python ${{ matrix.python }})
    runs-on: ${{ matrix.os }}
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-22.04, ubuntu-22.04-arm, macos-latest, windows-latest]
        python: ["3.11", "3.12", "3.13", "3.14"]
    defaults:
      run:
        shell: bash
    steps:
      - name: Keep the line ends of the test data
        run: |
          git config --global core.autocrlf false
          git config --global core.longpaths true
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: ${{ matrix.python }}
      - run: python tools/dev.py dist
      - name: Install each compiled wheel, and serve a record with it
        run: |
          PATH="$PWD/.venv/bin:$PWD/.venv/Scripts:$PATH"
          python -m compat_tests.install.installing records dist/*-abi3-*.whl
          python -m compat_tests.install.installing all dist/*-cp3*-cp3*.whl
      - name: Keep one wheel with the stable ABI for each platform
        if: matrix.python != '3.11'
        run: rm dist/*-abi3-*.whl
      - uses: actions/upload-artifact@v4
        with:
          name: wheels-${{ matrix.os }}-${{ matrix.python }}
          path: dist/*-cp3*.whl
          if-no-files-found: error

  image:
    name: Container image (${{ matrix.os }})
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    strategy:
      matrix:
        os: [ubuntu-latest, ubuntu-22.04-arm]
    steps:
      - uses: actions/checkout@v4
      - run: docker build --tag pykbroker --file tools/image/Dockerfile .
      - name: Produce and consume a record in a container
        run: |
          docker run --detach --name kafka pykbroker
          timeout 60 sh -c 'until docker logs kafka 2>&1 | grep -q "pykbroker ready"; do sleep 1; done'
          echo hello | docker exec --interactive kafka pykbroker produce orders -b localhost:9092
          docker exec kafka pykbroker consume orders -e -b localhost:9092 | grep hello
      - run: docker save --output pykbroker-image.tar pykbroker
      - uses: actions/upload-artifact@v4
        with:
          name: image-${{ matrix.os }}
          path: pykbroker-image.tar
          if-no-files-found: error
