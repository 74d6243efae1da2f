# A tag such as v1.2.3 publishes that version. Tag only a commit that has passed ./dev qualify.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: write
  packages: write

defaults:
  run:
    # The gate installs packages and makes namespaces, and the later steps share its toolchain.
    shell: sudo --preserve-env bash -euo pipefail {0}

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v7
        with:
          # Lint asks the history which files are new.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/languages
      # ./dev release checks that the programs have the chart's version.
      - name: Check the tag
        run: |
          grep -Fx "version: ${GITHUB_REF_NAME#v}" deploy/chart/Chart.yaml ||
            { echo "${GITHUB_REF_NAME} is not the version in deploy/chart/Chart.yaml"; exit 1; }
      # The gate exits with 0 if a stage cannot run on the machine, but a release needs all of them.
      - name: Run the gate
        run: |
          .ci/run | tee "${RUNNER_TEMP}/gate.log"
          if grep '^skipped: ' "${RUNNER_TEMP}/gate.log"; then
            echo "A release needs a gate that skips nothing."
            exit 1
          fi
      - run: ./dev release
      - name: Pack the libraries
        run: tools/release/pack_libraries.sh dist
      - name: Push the image and the chart
        env:
          GH_TOKEN: ${{ github.token }}
          REGISTRY: ghcr.io
        run: |
          "$(./dev toolchain crane)/bin/crane" auth login "${REGISTRY}" \
            --username="${GITHUB_ACTOR}" --password-stdin <<<"${GH_TOKEN}"
          tools/release/push.sh dist "${REGISTRY}/${GITHUB_REPOSITORY,,}"
      # Go finds a module in a folder only by a tag with that folder as its prefix. Its proxy keeps a
      # version permanently, so this comes after every step that can refuse the release.
      - name: Tag the Go module
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          git -c safe.directory="*" \
            -c "credential.helper=!f() { echo username=x-access-token; echo password=\$GH_TOKEN; }; f" \
            push "${GITHUB_SERVER_URL}/${GITHUB_REPOSITORY}" \
            "HEAD:refs/tags/client/go/${GITHUB_REF_NAME}"
      - name: Attach the files
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          changes="${GITHUB_SERVER_URL}/${GITHUB_REPOSITORY}/blob/${GITHUB_REF_NAME}/CHANGELOG.md"
          gh release create "${GITHUB_REF_NAME}" dist/* --repo="${GITHUB_REPOSITORY}" --verify-tag \
            --title="Quorum ${GITHUB_REF_NAME#v}" --notes="See the [changelog](${changes})."
