name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/ci.yml

  checks:
    uses: ./.github/workflows/checks.yml
    with:
      steps: '["release"]'

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container: debian:12 # the oldest system that the Debian package is for
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Compare the tag with the version
        run: grep -F "project(clusterd VERSION ${GITHUB_REF_NAME#v} " CMakeLists.txt
      - uses: ./.github/actions/toolchain
      - run: tools/release
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: dist/
          if-no-files-found: error

  # PyPI and npm trust this file and the environment "release", so there is no token. A failed job can be run again.
  pypi:
    needs: [test, checks, build]
    runs-on: ubuntu-24.04
    environment: release
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist
      - run: mkdir wheels && cp dist/*.whl wheels
      - uses: pypa/gh-action-pypi-publish@release/v1
        with:
          packages-dir: wheels
          skip-existing: true

  npm:
    needs: [test, checks, build]
    runs-on: ubuntu-24.04
    environment: release
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist
      - uses: actions/setup-node@v4
        with:
          node-version: 26
          check-latest: true
      - run: tools/publish-npm dist "${GITHUB_REF_NAME#v}"

  github:
    needs: [pypi, npm]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist
      - name: Publish a release with the files
        run: gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --title "clusterd ${GITHUB_REF_NAME#v}"
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
