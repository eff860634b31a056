# Publishes the manual of the branch main on GitHub Pages. tools/docs/releasing.md lists what the owner must set up.
name: Manual

on:
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read

# One run at a time, so that an older commit cannot replace a newer one.
concurrency:
  group: pages

jobs:
  build:
    name: Build the site, and check its links
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: "3.14"
      - run: python tools/dev.py docs
      - uses: actions/upload-pages-artifact@v5
        with:
          path: build/site

  # Only this job can write. It builds and installs nothing.
  publish:
    name: Publish
    needs: build
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      id-token: write # proves to GitHub Pages which branch is published
      pages: write
    steps:
      - id: deployment
        uses: actions/deploy-pages@v5
